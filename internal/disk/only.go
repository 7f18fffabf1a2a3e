package disk

import (
	"errors"
	"io/fs"
)

// Only returns a view of fsys that refuses every file and directory for which allowed is false.
func Only(fsys FS, allowed func(name string) bool) FS { return only{fsys, allowed} }

// only does not embed its FS, so that a new method cannot pass unchecked.
type only struct {
	fsys    FS
	allowed func(name string) bool
}

func refused(op, name string) error { return &fs.PathError{Op: op, Path: name, Err: fs.ErrPermission} }

func (o only) ReadFile(name string) ([]byte, error) {
	if !o.allowed(name) {
		return nil, refused("read", name)
	}
	return o.fsys.ReadFile(name)
}

// fileSize keeps CheckSize effective on the view.
func (o only) fileSize(name string) (int64, error) {
	if !o.allowed(name) {
		return 0, refused("read", name)
	}
	if s, ok := o.fsys.(sizer); ok {
		return s.fileSize(name)
	}
	return 0, errors.ErrUnsupported
}

func (o only) WriteFileAtomic(name string, data []byte, perm fs.FileMode) error {
	if !o.allowed(name) {
		return refused("write", name)
	}
	return o.fsys.WriteFileAtomic(name, data, perm)
}

func (o only) AppendFile(name string, data []byte, perm fs.FileMode) error {
	if !o.allowed(name) {
		return refused("append", name)
	}
	return o.fsys.AppendFile(name, data, perm)
}

func (o only) Remove(name string) error {
	if !o.allowed(name) {
		return refused("remove", name)
	}
	return o.fsys.Remove(name)
}

func (o only) List(dir string) ([]string, error) {
	if !o.allowed(dir) {
		return nil, refused("list", dir)
	}
	return o.fsys.List(dir)
}

func (o only) Identity(name string) ([]byte, error) {
	if !o.allowed(name) {
		return nil, refused("identify", name)
	}
	return o.fsys.Identity(name)
}

func (o only) MkdirAll(dir string, perm fs.FileMode) error {
	if !o.allowed(dir) {
		return refused("mkdir", dir)
	}
	return o.fsys.MkdirAll(dir, perm)
}
