package reread

import (
	"bytes"
	"io"
	"math/rand/v2"
	"runtime"
	"testing"
	"weak"

	"github.com/tae/tae/internal/sdk/inner"
)

func recorded(size int) (*Record, []byte) {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	r := new(Record)
	_, _ = r.Write(data)
	return r, data
}

func TestReaderReturnsOnlyRecordedBlocks(t *testing.T) {
	for _, size := range []int{1, blockSize, 2*blockSize + 1} {
		record, data := recorded(size)
		altered := bytes.Clone(data)
		altered[size-1] ^= 1
		beforeLast := data[:(size-1)/blockSize*blockSize]

		for name, c := range map[string]struct {
			src, want []byte
			err       error
		}{
			"the same": {data, data, nil},
			"extended": {append(bytes.Clone(data), 0), data, nil},
			"cut off":  {data[:size-1], beforeLast, inner.ErrDamaged},
			"altered":  {altered, beforeLast, inner.ErrDamaged},
		} {
			got, err := io.ReadAll(record.Reader(bytes.NewReader(c.src)))
			if err != c.err || !bytes.Equal(got, c.want) {
				t.Errorf("%d bytes, %s: got %d bytes and %v, want %d and %v", size, name, len(got), err, len(c.want), c.err)
			}
		}
	}
}

// A watchedSource notes the buffers that it fills, without keeping them alive.
type watchedSource struct {
	io.Reader
	buffers []weak.Pointer[byte]
}

func (s *watchedSource) Read(p []byte) (int, error) {
	s.buffers = append(s.buffers, weak.Make(&p[0]))
	return s.Reader.Read(p)
}

func TestReaderKeepsOneBlock(t *testing.T) {
	record, data := recorded(5 * blockSize)
	src := &watchedSource{Reader: bytes.NewReader(data)}
	r := record.Reader(src)
	if _, err := io.CopyN(io.Discard, r, 4*blockSize+1); err != nil {
		t.Fatal(err)
	}

	runtime.GC()
	kept := 0
	for _, buffer := range src.buffers {
		if buffer.Value() != nil {
			kept++
		}
	}
	runtime.KeepAlive(r)
	if kept != 1 {
		t.Errorf("got %d blocks in memory, want 1", kept)
	}
}
