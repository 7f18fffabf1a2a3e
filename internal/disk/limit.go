package disk

import (
	"fmt"
	"io/fs"
)

// A sizer tells the size of a file without reading it.
type sizer interface {
	fileSize(name string) (int64, error)
}

func (f *files) fileSize(name string) (int64, error) {
	if err := checkName("read", name); err != nil {
		return 0, err
	}
	n, _, err := f.p.size(name)
	return n, err
}

// CheckSize fails if a file has more than limit bytes, so that the caller does not read it into
// memory. It leaves other errors to that read.
func CheckSize(fsys FS, name string, limit int64) error {
	if s, ok := fsys.(sizer); ok {
		if n, err := s.fileSize(name); err == nil && n > limit {
			return &fs.PathError{Op: "read", Path: name, Err: fmt.Errorf("has %d bytes, and the limit is %d", n, limit)}
		}
	}
	return nil
}
