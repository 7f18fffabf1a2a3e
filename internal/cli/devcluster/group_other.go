//go:build !unix

package devcluster

import "syscall"

func ownGroup() *syscall.SysProcAttr { return nil }
