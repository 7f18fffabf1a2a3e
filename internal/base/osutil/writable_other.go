//go:build !unix

package osutil

// CheckWritable returns nil, since this system cannot tell without writing.
func CheckWritable(string) error { return nil }
