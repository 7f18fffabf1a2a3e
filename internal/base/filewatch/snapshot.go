package filewatch

import (
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"os"
	"slices"
)

// Errors of Snapshot.Read.
var (
	ErrAbsent     = errors.New("is missing or not a regular file")
	ErrChanged    = errors.New("a file changed while it was read")
	ErrUnfinished = errors.New("seems half-written")
)

const (
	// maxSize bounds the bytes that are compared. No caller accepts a file as large.
	maxSize = 16 << 20
	// blockSize is the unit in which buffers are flushed and disks fill up.
	blockSize = 4096
)

// A Snapshot is the state of some files at one time. It holds none of their content.
type Snapshot struct{ files map[string]state }

type state struct {
	info os.FileInfo // nil if there is no such file
	sum  uint64      // detects changes; whoever could forge one could write the file anyway
	err  error       // why the file cannot be read
}

var seed = maphash.MakeSeed()

// Look takes a snapshot, following symbolic links.
func Look(files ...string) Snapshot {
	s := Snapshot{map[string]state{}}
	for _, file := range files {
		s.files[file] = look(file)
	}
	return s
}

func look(file string) state {
	info, err := os.Stat(file)
	if errors.Is(err, os.ErrNotExist) || err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return state{err: fmt.Errorf("%s %w", file, ErrAbsent)}
	}
	f, err := os.Open(file)
	if err != nil {
		return state{err: err}
	}
	defer f.Close()
	var h maphash.Hash
	h.SetSeed(seed)
	if _, err := io.Copy(&h, io.LimitReader(f, maxSize)); err != nil {
		return state{err: err}
	}
	return state{info: info, sum: h.Sum64()}
}

// Read calls read, which parses the snapshot's files. It returns nil only if read has succeeded
// on the content that the snapshot saw, and the files seem complete. The caller must not put the
// result in force otherwise.
func (s Snapshot) Read(read func() error) error {
	files := slices.Sorted(maps.Keys(s.files))
	for _, file := range files {
		if err := s.files[file].err; err != nil {
			return err
		}
	}
	readErr := read()
	if !s.untouched(Look(files...)) {
		return ErrChanged
	}
	if readErr != nil {
		return readErr
	}
	for _, file := range files {
		if err := checkFinished(file, s.files[file].info.Size()); err != nil {
			return err
		}
	}
	return nil
}

// Of returns the snapshot of one of the files.
func (s Snapshot) Of(file string) Snapshot {
	return Snapshot{map[string]state{file: s.files[file]}}
}

// checkFinished looks for the traces of a writer that has stalled or failed. A writer that
// stopped anywhere else cannot be told from one that meant to write a shorter file.
func checkFinished(file string, size int64) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	if hasWriter(f) {
		return fmt.Errorf("%s %w: a program still has it open for writing", file, ErrUnfinished)
	}
	if size == 0 || size%blockSize != 0 {
		return nil
	}
	var last [1]byte
	if _, err := f.ReadAt(last[:], size-1); err != nil {
		return err
	}
	if last[0] != '\n' {
		return fmt.Errorf("%s %w: it ends in mid-line after exactly %d bytes, as on a full disk; if it is complete, add a line break",
			file, ErrUnfinished, size)
	}
	return nil
}

func (s Snapshot) sameContent(other Snapshot) bool {
	return maps.EqualFunc(s.files, other.files, state.sameContent)
}

func (s Snapshot) untouched(other Snapshot) bool {
	return maps.EqualFunc(s.files, other.files, state.untouched)
}

// unstable returns a snapshot in which the files that have changed since before cannot be read.
func (s Snapshot) unstable(before Snapshot) Snapshot {
	files := maps.Clone(s.files)
	for file, now := range files {
		if !now.sameContent(before.files[file]) {
			files[file] = state{err: fmt.Errorf("%s %w: it has not stopped changing for a minute", file, ErrUnfinished)}
		}
	}
	return Snapshot{files}
}

func (a state) sameContent(b state) bool {
	return a.sum == b.sum && (a.err == nil) == (b.err == nil)
}

func (a state) untouched(b state) bool {
	if a.err != nil || b.err != nil {
		return a.sameContent(b)
	}
	return a.sum == b.sum && os.SameFile(a.info, b.info) && a.info.Mode() == b.info.Mode() && a.info.ModTime().Equal(b.info.ModTime())
}
