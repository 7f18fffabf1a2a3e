package volume

import (
	"errors"
	"math"

	"golang.org/x/sys/unix"
)

func (f *file) punch(offset, length int64) error {
	err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, length)
	if errors.Is(err, errors.ErrUnsupported) || err == unix.EINVAL || err == unix.EINTR {
		return writeZeros(f, offset, length) // EINVAL: not aligned to a device's blocks
	}
	return withPath("punch", f.Name(), err)
}

func (f *file) nextData(offset int64) int64 {
	next, err := f.Seek(offset, unix.SEEK_DATA)
	switch {
	case errors.Is(err, unix.ENXIO):
		return max(offset, f.length)
	case err != nil:
		return offset
	}
	return max(offset, next)
}

func (f *file) nextHole(offset int64) int64 {
	next, err := f.Seek(offset, unix.SEEK_HOLE)
	if err != nil {
		return f.length
	}
	return next
}

// freeSpace returns the bytes available in dir, or the maximum if they are unknown.
func freeSpace(dir string) uint64 {
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil || s.Blocks == 0 {
		return math.MaxUint64
	}
	return s.Bavail * uint64(max(s.Bsize, s.Frsize))
}
