//go:build !unix

package volume

import "io/fs"

func unlinked(fs.FileInfo) bool { return false }
