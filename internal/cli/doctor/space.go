package doctor

import "github.com/tae/tae/internal/base/osutil"

var freeBytes = osutil.FreeBytes
