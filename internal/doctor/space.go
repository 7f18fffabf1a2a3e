package doctor

import "github.com/tae/tae/internal/osutil"

var freeBytes = osutil.FreeBytes
