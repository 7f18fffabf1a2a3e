//go:build !linux

package filewatch

import "os"

func hasWriter(*os.File) bool { return false }
