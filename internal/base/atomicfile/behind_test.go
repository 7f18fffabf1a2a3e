package atomicfile

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
)

var behindSizes = []int{10, behindBlock - 1, behindBlock, behindBlock + 1, 3*behindBlocks*behindBlock + 7}

func TestWriteBehindKeepsOrder(t *testing.T) {
	for _, size := range behindSizes {
		path, data := filepath.Join(t.TempDir(), "file"), make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(data)
		var used *Behind
		write := func(b *Behind) error {
			used = b
			for part := range slices.Chunk(data, 65_552) {
				if _, err := b.Write(part); err != nil {
					return err
				}
			}
			cutErr := b.Truncate(int64(size - 1))
			_, seekErr := b.Seek(1, io.SeekStart)
			_, err := b.Write([]byte("header"))
			return errors.Join(cutErr, seekErr, err)
		}
		if err := Write(path, Options{}, func(f *File) error { return f.WriteBehind(write) }); err != nil {
			t.Fatal(err)
		}
		copy(data[1:], "header")
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, data[:size-1]) {
			t.Errorf("%d bytes: wrong content, %v", size, err)
		}
		dirty := func(b []byte) bool { return !bytes.Equal(b[:cap(b)], make([]byte, cap(b))) }
		if n := len(used.spare); n == 0 || n > behindBlocks || slices.ContainsFunc(used.spare, dirty) {
			t.Errorf("%d bytes: %d buffers, or one is not wiped", size, n)
		}
	}
}

// A write that fails after the caller's last one must still keep the file from being committed.
func TestWriteBehindReportsLateErrors(t *testing.T) {
	for _, size := range behindSizes {
		f, err := Create(filepath.Join(t.TempDir(), "file"), Options{})
		if err != nil {
			t.Fatal(err)
		}
		f.Abort()
		accepted := 0
		err = f.WriteBehind(func(b *Behind) error {
			accepted, _ = b.Write(make([]byte, size))
			return nil
		})
		if !errors.Is(err, os.ErrClosed) || accepted > (behindBlocks+1)*behindBlock {
			t.Errorf("%d bytes: %d accepted, error %v", size, accepted, err)
		}
	}
}

func TestWriteBehindStopsASlowProducer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := Create(filepath.Join(t.TempDir(), "file"), Options{})
		if err != nil {
			t.Fatal(err)
		}
		f.Abort()
		_ = f.WriteBehind(func(b *Behind) error {
			_, _ = b.Write(make([]byte, behindBlock))
			synctest.Wait()
			if n, err := b.Write([]byte{0}); n != 0 || !errors.Is(err, os.ErrClosed) {
				t.Errorf("after a failed block: wrote %d, %v", n, err)
			}
			return nil
		})
	})
}
