package shipping

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tae/tae/internal/node/audit"
)

// maxPieceBytes is the size before compression at which an object ends.
const maxPieceBytes = 64 << 20

// maxFaults bounds the faults that a result describes.
const maxFaults = 10

// A Remote is the storage to which a log is shipped.
type Remote interface {
	// Upload copies the only file below dir to the same name on the remote, and succeeds only with
	// evidence that it is there. It must not replace an object with other content.
	Upload(ctx context.Context, dir, name string) error
	// HasLost reports whether a folder that has received objects is gone, other than by their expiry,
	// and the marker too.
	HasLost(ctx context.Context, folder, marker string) (bool, error)
	// Mark leaves a new marker on the remote if that lacks the given one, and returns the one to look for.
	// A failure is only logged, since shipping needs no marker while the folder stays.
	Mark(ctx context.Context, marker string) string
}

// A Result says what a shipment has uploaded.
type Result struct {
	Lines, Objects int
	// Faults are breaks in the chain, and what could not be read as lines. All else was shipped.
	Faults []error
}

// Ship uploads the whole lines that the log in dir has gained since the last shipment. The node may
// be running. After an error or a crash, the next call goes on, and may repeat the lines of one object.
// It refuses a remote that has another name than the last one, or has lost the last folder and its marker,
// since each of the two places would lack lines.
func Ship(ctx context.Context, dir, name string, remote Remote) (Result, error) {
	log, err := os.OpenRoot(dir)
	if err != nil {
		return Result{}, err
	}
	defer log.Close()
	state, err := openState(log)
	if err != nil {
		return Result{}, err
	}
	defer state.close()
	s := &shipment{ctx: ctx, dir: dir, remote: remote, remoteID: remoteID(name), state: state}
	defer s.discard()
	if s.at, err = loadPosition(log); err != nil {
		return Result{}, err
	}
	if s.at.Remote != "" && s.at.Remote != s.remoteID {
		return Result{}, fmt.Errorf("this log is shipped to another remote; use that one, or delete %s to ship the whole log here", s.positionPath())
	}
	from, err := locate(log, s.at)
	if err != nil {
		return Result{}, err
	}
	if len(from.files) == 0 {
		return Result{}, fmt.Errorf("%s: contains no audit files", dir)
	}
	s.replaced = from.replaced
	if err = eachEntry(log, from, true, s.add, s.fault); err == nil {
		err = s.flush()
	}
	return s.result, err
}

// A shipment cuts the new lines into pieces.
type shipment struct {
	ctx      context.Context
	dir      string
	remote   Remote
	remoteID string
	state    *state
	at       position // after the last line that was added
	piece    *piece   // has the lines that are not uploaded yet; nil if there are none
	begun    bool     // a line was added
	replaced bool     // the next line follows nothing that was shipped
	result   Result
}

func (s *shipment) positionPath() string { return filepath.Join(s.dir, stateDir, positionFile) }

// checkRemote refuses a bare mount point, which would take lines that the disk then lacks for good.
func (s *shipment) checkRemote() error {
	if s.at.Offset == 0 { // the folder has no object yet
		return nil
	}
	lost, err := s.remote.HasLost(s.ctx, s.at.Folder, s.at.Marker)
	if err != nil || !lost {
		return err
	}
	return fmt.Errorf("the remote lacks the folder %s of the earlier shipments; mount its disk, or if the folder is gone for good, delete %s to ship the whole log again; "+
		"if a collector has taken it, create the empty folder, and have the collector leave the files %s*", s.at.Folder, s.positionPath(), markerPrefix)
}

func (s *shipment) fault(err error) {
	if len(s.result.Faults) < maxFaults {
		s.result.Faults = append(s.result.Faults, err)
	}
}

// breakBefore returns why a line does not continue what was shipped, or nil. A malformed line
// stays where it is, as evidence; the line after it then begins a folder.
func breakBefore(next audit.Link, at position, replaced bool) error {
	switch {
	case replaced:
		return fmt.Errorf("line %d is no longer as it was shipped: the log was cut, rewritten or replaced", at.Seq)
	case at.Folder == "", next.Seq == 0, next.Seq == at.Seq+1 && next.Prev == at.Head:
		return nil
	case next.Seq > at.Seq+1:
		return fmt.Errorf("lines %d to %d were deleted before they were shipped", at.Seq+1, next.Seq-1)
	}
	return fmt.Errorf("line %d does not continue line %d: the log was altered or replaced", next.Seq, at.Seq)
}

func (s *shipment) add(e entry) (err error) {
	if !s.begun {
		if err := s.checkRemote(); err != nil {
			return err
		}
		s.begun = true
	}
	if broken := breakBefore(e.Link, s.at, s.replaced); broken != nil || s.at.Folder == "" {
		if err := s.beginFolder(e, broken); err != nil {
			return err
		}
	}
	if e.Seq == 0 {
		s.fault(fmt.Errorf("%s: the line after line %d is malformed", s.dir, s.at.Seq))
	}
	if s.piece == nil {
		if s.piece, err = newPiece(s.at.Seq + 1); err != nil {
			return err
		}
	}
	s.at.File, s.at.Offset, s.at.Seq, s.at.Head = e.file, e.end, s.at.Seq+1, e.Hash
	if err := s.piece.add(e.text); err != nil || s.piece.bytes < maxPieceBytes {
		return err
	}
	return s.flush()
}

// beginFolder makes a line the first of a new folder, so that each folder verifies by itself.
func (s *shipment) beginFolder(first entry, broken error) error {
	if err := s.flush(); err != nil {
		return err
	}
	now := time.Now().UTC()
	var unique [4]byte
	rand.Read(unique[:])
	s.replaced = false
	folder := fmt.Sprintf("%s-%x", now.Format("20060102T150405Z"), unique)
	s.at = position{Remote: s.at.Remote, Folder: folder, File: first.file, Seq: max(first.Seq, 1) - 1, Head: first.Prev, Broken: s.at.Broken, Marker: s.at.Marker}
	if broken != nil {
		s.at.Broken = now.Truncate(time.Second)
		s.fault(fmt.Errorf("%s: %w; shipping goes on in the folder %s", s.dir, broken, s.at.Folder))
	}
	// A position can name only the start of a file, or the end of a shipped line. Within a file,
	// the next shipment finds the same break again if this upload fails.
	if first.end > int64(len(first.text)) {
		return nil
	}
	return s.state.save(s.at)
}

// flush uploads the piece, and only then moves the position.
func (s *shipment) flush() error {
	if s.piece == nil {
		return nil
	}
	defer s.discard()
	name, err := s.piece.finish(s.at.Folder, s.at.Seq)
	if err != nil {
		return err
	}
	if err := s.remote.Upload(s.ctx, s.piece.dir, name); err != nil {
		return err
	}
	s.result.Lines += s.piece.lines
	s.result.Objects++
	s.at.Remote, s.at.Marker = s.remoteID, s.remote.Mark(s.ctx, s.at.Marker)
	return s.state.save(s.at)
}

func (s *shipment) discard() {
	if s.piece != nil {
		s.piece.discard()
		s.piece = nil
	}
}

// Err returns the faults as one error, or nil.
func (r Result) Err() error { return errors.Join(r.Faults...) }
