package main

import (
	"io"
	"os"

	"github.com/tae/tae/internal/sdk/armor"
)

// watchStart returns a reader for the same input, and functions that tell afterwards whether the input
// was empty or already encrypted. A regular file is returned as it is, since encrypt may read it twice.
func watchStart(in io.Reader) (_ io.Reader, wasEmpty, wasEncrypted func() bool) {
	if f, ok := in.(*os.File); ok {
		offset, err := f.Seek(0, io.SeekCurrent)
		encrypted := err == nil && armor.IsEncryptedAt(f, offset)
		wasEmpty = func() bool {
			info, err := f.Stat()
			return err == nil && info.Size() == 0
		}
		return f, wasEmpty, func() bool { return encrypted }
	}
	var head headWriter
	return io.TeeReader(in, &head), func() bool { return len(head) == 0 }, func() bool { return armor.IsEncrypted(head) }
}

// A headWriter keeps the first bytes that are written to it.
type headWriter []byte

func (h *headWriter) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), armor.EncryptedHead-len(*h))]...)
	return len(p), nil
}
