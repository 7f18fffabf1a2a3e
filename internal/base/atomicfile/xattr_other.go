//go:build unix && !linux && !darwin

package atomicfile

import "io/fs"

func (f *File) copyAttributes(fs.FileInfo) error { return nil }

func accessAttributes(string) string { return "" }
