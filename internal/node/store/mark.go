package store

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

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

// unconfirmedBit is set in the record's first byte while a copy awaits the other members.
const unconfirmedBit = 2

// A markRecord is the content of recordFile.
type markRecord struct {
	which       int    // of markFiles
	unconfirmed bool   // the mark was made by MarkCopy
	identity    []byte // of the mark, when it was made
}

func readMark(s *Sealer) (markRecord, error) {
	b, err := s.Read(recordFile)
	if err != nil {
		return markRecord{}, err
	}
	defer b.Wipe()
	r := b.Expose()
	if len(r) == 0 || int(r[0]&^unconfirmedBit) >= len(markFiles) {
		return markRecord{}, fmt.Errorf("%s: %w", recordFile, ErrDamaged)
	}
	return markRecord{which: int(r[0] &^ unconfirmedBit), unconfirmed: r[0]&unconfirmedBit != 0, identity: slices.Clone(r[1:])}, nil
}

// validMark returns the directory's record, and whether its mark is still the file that this node has made.
func validMark(s *Sealer) (r markRecord, valid bool, err error) {
	r, err = readMark(s)
	if errors.Is(err, fs.ErrNotExist) {
		return r, false, nil
	}
	if err != nil {
		return r, false, err
	}
	have, err := s.fs.Identity(markFiles[r.which])
	switch {
	case errors.Is(err, disk.ErrIdentity):
		return r, true, nil // this system cannot tell; strict_start helps there
	case errors.Is(err, fs.ErrNotExist):
		return r, false, nil
	case err != nil:
		return r, false, err
	}
	// chown and chmod change the identity too. They cannot be excused: a backup that cp -a
	// writes over the directory leaves the same trace, and brings back old decryption counts.
	return r, string(have) == string(r.identity), nil
}

// Restored reports whether the directory is a copy, or restored from a backup, and has not been confirmed since.
func Restored(s *Sealer) (bool, error) {
	r, valid, err := validMark(s)
	return !valid || r.unconfirmed, err
}

// markContent tells the marks of versions that record usage from the empty ones of earlier
// versions.
const markContent = "usage\n"

// Continuous reports whether the usage records and schedules of a directory are current:
// this node has marked it, and no version without them has run in it since they were written.
func Continuous(s *Sealer) bool {
	r, valid, _ := validMark(s)
	if !valid {
		return false
	}
	content, err := s.fs.ReadFile(markFiles[r.which])
	return err == nil && string(content) == markContent
}

// Mark makes a new mark, by which the directory is this node's own. If a backup is later
// copied over the directory, it brings back the record of an older mark. That is noticed
// even if the copying leaves files alone that are the same in both.
func Mark(s *Sealer) error { return writeMark(s, false) }

// MarkCopy makes a mark by which a copy is Continuous from now on, and stays Restored.
func MarkCopy(s *Sealer) error { return writeMark(s, true) }

func writeMark(s *Sealer, unconfirmed bool) error {
	r, err := readMark(s)
	last := r.which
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
	first := byte(next)
	if unconfirmed {
		first |= unconfirmedBit
	}
	if err := s.Write(recordFile, secret.New(append([]byte{first}, id...))); err != nil {
		return err
	}
	if err := s.fs.Remove(markFiles[last]); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Renew replaces a valid mark, and leaves a copy a copy.
func Renew(s *Sealer) error {
	r, valid, err := validMark(s)
	if !valid {
		return err
	}
	return writeMark(s, r.unconfirmed)
}

// Unmark makes the node treat the directory as a copy at its next start.
func Unmark(s *Sealer) error {
	if err := s.fs.Remove(recordFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
