//go:build !unix

package atomicfile

import "io/fs"

func (f *File) copyMetadata(old fs.FileInfo) error {
	return f.pathError("preserve the mode of", f.file.Chmod(old.Mode().Perm()))
}
