//go:build !linux

package sqltest

import (
	"syscall"
	"testing"
)

// serverAccount runs the server as the current user.
func serverAccount(testing.TB, string) *syscall.SysProcAttr { return nil }

func keepAccount(*syscall.SysProcAttr) {}
