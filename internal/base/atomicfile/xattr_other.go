//go:build unix && !linux && !darwin

package atomicfile

func (f *File) copyAttributes() error { return nil }

func accessAttributes(string) string { return "" }
