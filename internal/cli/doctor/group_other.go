//go:build !unix

package doctor

import "os"

func inVolumeGroup(string, os.FileInfo) bool { return false }
