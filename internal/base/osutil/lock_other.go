//go:build (!unix && !windows) || solaris || aix

package osutil

import (
	"errors"
	"os"
)

func lock(*os.File, bool) error { return errors.ErrUnsupported }
