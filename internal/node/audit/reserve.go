package audit

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
)

// probePattern names the files with which a node tries out its disk.
const probePattern = "probe-*"

var probeName = regexp.MustCompile(`^probe-\d+$`)

// An allocator gives a range of a file its blocks.
type allocator func(f *os.File, offset, length int64) error

// whereHarmless returns an allocator that calls allocate only once it knows that this does no harm in dir.
// Otherwise the result is errors.ErrUnsupported. It is not safe for concurrent use.
func whereHarmless(dir string, allocate allocator) allocator {
	var known, harmless bool
	return func(f *os.File, offset, length int64) error {
		if !known { // a full disk can prevent the probe, so it is repeated
			var err error
			harmless, err = allocationIsHarmless(dir, allocate)
			known = err == nil
		}
		if !harmless {
			return errors.ErrUnsupported
		}
		return allocate(f, offset, length)
	}
}

// allocationIsHarmless reports whether the files in dir keep their compression and their size. Some file systems
// that share a host's folder with a container extend a file although allocate asks them not to, so that
// each line would follow zeros.
func allocationIsHarmless(dir string, allocate allocator) (bool, error) {
	if ends, err := allocationEndsCompression(dir); ends || err != nil {
		return false, err
	}

	f, err := os.CreateTemp(dir, probePattern)
	if err != nil {
		return false, err
	}
	defer f.Close()
	// Without a name, the file does not outlast a crash.
	if err := os.Remove(f.Name()); err != nil {
		return false, err
	}

	err = allocate(f, 0, probeBytes)
	if errors.Is(err, errors.ErrUnsupported) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	return info.Size() == 0, nil
}

// withoutReservedZeros removes the zeros before a line that opens a file, where 0.15.0 has reserved space. They cannot
// stand for lines that a power cut has lost, since all that precedes such a line is durable before it is written.
func withoutReservedZeros(b []byte) []byte {
	text := bytes.TrimLeft(b, "\x00")
	if len(text) == len(b) {
		return b
	}
	if line, err := parse(text); err != nil || line.Kind != "open" {
		return b
	}
	return text
}

// removeProbes removes the probes that a crash has left in dir.
func removeProbes(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.Type().IsRegular() && probeName.MatchString(e.Name()) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return err
}
