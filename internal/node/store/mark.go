package store

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/secret"
)

// recordFile says which of markFiles is the mark of the directory, and identifies
// that file as it was when it was made. In a copy of the directory
// it is another file.
const recordFile = "incarnation.tae"

// markFiles are the names of marks, used alternately. The old mark stays while a new one
// is made, so that a crash does not make the directory look like a copy.
var markFiles = [2]string{"incarnation.mark", "incarnation.next"}

// readMark returns which mark the directory has, and the identity that the mark had when
// it was made.
func readMark(s *Sealer) (which int, id []byte, err error) {
	b, err := s.Read(recordFile)
	if err != nil {
		return 0, nil, err
	}
	defer b.Wipe()
	if r := b.Expose(); len(r) > 0 && int(r[0]) < len(markFiles) {
		return int(r[0]), append(id, r[1:]...), nil
	}
	return 0, nil, fmt.Errorf("%s: %w", recordFile, ErrDamaged)
}

// Restored reports whether the directory is not the one that this node has marked: a
// copy, or restored from a backup.
func Restored(s *Sealer) (bool, error) {
	which, want, err := readMark(s)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return true, err
	}
	have, err := s.fs.Identity(markFiles[which])
	switch {
	case errors.Is(err, disk.ErrIdentity):
		return false, nil // this system cannot tell; strict_start helps there
	case errors.Is(err, fs.ErrNotExist):
		return true, nil
	case err != nil:
		return true, err
	}
	// chown and chmod change the identity too. They cannot be excused: a backup that cp -a
	// writes over the directory leaves the same trace, and brings back old decryption counts.
	return string(have) != string(want), nil
}

// markContent tells the marks of versions that record usage from the empty ones of earlier
// versions.
const markContent = "usage\n"

// Continuous reports whether the usage records and schedules of a directory are current:
// it is no copy, and no version without them has run in it since they were written.
func Continuous(s *Sealer) bool {
	which, _, err := readMark(s)
	if restored, _ := Restored(s); restored || err != nil {
		return false
	}
	content, err := s.fs.ReadFile(markFiles[which])
	return err == nil && string(content) == markContent
}

// Mark makes a new mark, by which the directory is this node's own. If a backup is later
// copied over the directory, it brings back the record of an older mark. That is noticed
// even if the copying leaves files alone that are the same in both.
func Mark(s *Sealer) error {
	last, _, err := readMark(s)
	if err != nil {
		last = 1
	}
	next := 1 - last
	if err := s.fs.WriteFileAtomic(markFiles[next], []byte(markContent), 0o600); err != nil {
		return err
	}
	id, err := s.fs.Identity(markFiles[next])
	if err != nil && !errors.Is(err, disk.ErrIdentity) {
		return err
	}
	if err := s.Write(recordFile, secret.New(append([]byte{byte(next)}, id...))); err != nil {
		return err
	}
	if err := s.fs.Remove(markFiles[last]); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Renew replaces a valid mark, and leaves a copy a copy.
func Renew(s *Sealer) error {
	if restored, err := Restored(s); restored {
		return err
	}
	return Mark(s)
}

// Unmark makes the node treat the directory as a copy at its next start.
func Unmark(s *Sealer) error {
	if err := s.fs.Remove(recordFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
