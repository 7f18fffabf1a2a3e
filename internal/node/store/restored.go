package store

import (
	"errors"
	"io/fs"

	"github.com/tae/tae/internal/disk"
)

// DisabledDir has an empty file for each disabled keyset.
const DisabledDir = "disabled"

// A Pending is an empty file by which a restore leaves a task to the node or its operator.
type Pending string

// The tasks.
const (
	// HoldRetired: the holds that were set since the backup are unknown, so the node must hold
	// every retired epoch.
	HoldRetired Pending = "restored.holds"
	// ReviewDisabled: the backup does not say which keysets were disabled.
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
