package filetree

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"

	"github.com/tae/tae/internal/cli/exit"
)

// compare settles whether an existing plaintext is outdated, and returns errExisting if it is not. A rotation
// changes all that a stamp records of an object, so only its content can tell.
func (r *run) compare(ctx context.Context, e entry, src *os.File) error {
	output, err := os.OpenFile(e.out, readFlags, 0)
	if err != nil {
		return exit.With(exit.Input, err)
	}
	defer output.Close()

	c := &comparison{output: output}
	if _, err := r.Convert(ctx, c, src, r.describe(e)); err != nil {
		return err
	}
	if _, err := output.Read(make([]byte, 1)); err != io.EOF {
		return exit.With(exit.Input, outdatedError(e.out))
	}
	return errExisting
}

// A comparison takes the plaintext of a decryption, and fails where it differs from the output.
type comparison struct {
	output *os.File
	buffer []byte
}

func (c *comparison) Write(p []byte) (int, error) {
	c.buffer = slices.Grow(c.buffer[:0], len(p))[:len(p)]
	n, err := io.ReadFull(c.output, c.buffer)
	if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
		return 0, exit.With(exit.Input, err)
	}
	if !bytes.Equal(c.buffer[:n], p) {
		return 0, exit.With(exit.Input, outdatedError(c.output.Name()))
	}
	return len(p), nil
}

// Seek is for client.File. No decryption seeks.
func (*comparison) Seek(int64, int) (int64, error) { return 0, errors.ErrUnsupported }
