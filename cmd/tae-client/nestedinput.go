package main

import (
	"io"
	"os"

	"github.com/tae/tae/internal/sdk/armor"
)

// watchForObject returns a reader for the same input, and a function that tells afterwards whether
// the input was already encrypted. A regular file is returned as it is, since encrypt may read it twice.
func watchForObject(in io.Reader) (_ io.Reader, wasEncrypted func() bool) {
	if f, ok := in.(*os.File); ok {
		offset, err := f.Seek(0, io.SeekCurrent)
		encrypted := err == nil && armor.IsEncryptedAt(f, offset)
		return f, func() bool { return encrypted }
	}
	var head headWriter
	return io.TeeReader(in, &head), func() bool { return armor.IsEncrypted(head) }
}

// A headWriter keeps the first bytes that are written to it.
type headWriter []byte

func (h *headWriter) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), armor.EncryptedHead-len(*h))]...)
	return len(p), nil
}
