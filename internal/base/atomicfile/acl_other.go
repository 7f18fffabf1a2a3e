//go:build unix && !linux

package atomicfile

func (f *File) copyACL(bool) (copied bool, err error) { return false, nil }
