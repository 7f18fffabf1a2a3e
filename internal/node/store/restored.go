package store

import (
	"errors"
	"io/fs"
	"time"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/protocol"
)

// DisabledDir has an empty file for each disabled keyset.
const DisabledDir = "disabled"

// A Pending is an empty file by which a restore leaves a task to the node or its operator.
type Pending string

// The tasks.
const (
	// HoldRetired: a share backup has no holds and no cancellations, so the node must hold every retired epoch.
	HoldRetired Pending = "restored.holds"
	// RestartWaits: a backup directory has no unattended waits, so the node must begin those of its closed epochs anew.
	RestartWaits Pending = "restored.waits"
	// ReviewDisabled: a release up to 0.17.0 has restored a share backup, and disabled no keyset.
	ReviewDisabled Pending = "restored.disabled"
)

// MarkRestored records a task.
func MarkRestored(fsys disk.FS, p Pending) error { return fsys.WriteFileAtomic(string(p), nil, 0o600) }

// In reports whether the task may be pending in a node directory.
func (p Pending) In(fsys disk.FS) bool {
	_, err := fsys.ReadFile(string(p))
	return !errors.Is(err, fs.ErrNotExist)
}

// Done removes the task, if it is pending.
func (p Pending) Done(fsys disk.FS) error {
	if err := fsys.Remove(string(p)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// A Wait is an operator's order to destroy an epoch or delete a keyset, as a backup directory keeps it.
type Wait struct {
	After   time.Duration `json:"after_ns"`
	WasOpen bool          `json:"was_open,omitempty"` // so a cancellation opens it again
	Hold    string        `json:"hold,omitempty"`     // the reason, unless it is precautionary

	IgnoreStores bool `json:"ignore_stores,omitempty"` // for advice that repeats the order
	// Cancelled is set, alone, if the last order was to keep the keyset.
	Cancelled bool `json:"cancelled,omitempty"`
}

// A SavedWait is a Wait that a restore has found.
type SavedWait struct {
	Keyset protocol.KeysetID
	Name   string
	Epoch  uint16 // 0 for a deletion
	Wait
}
