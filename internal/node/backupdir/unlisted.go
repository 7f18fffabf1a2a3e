package backupdir

import (
	"errors"
	"io/fs"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol/keygen"
)

// TakeUnlisted lists as active each epoch whose file a shipment has uploaded before it was
// interrupted, and returns the names of their keysets.
//
// It is only for a restore that is reported as partial, after Verify. The manifest is not signed,
// and an outdated list may also lack a closed epoch or a disabled keyset.
func (c *Copy) TakeUnlisted() (names []string) {
	for _, k := range c.Keysets {
		list, id := c.awaitingList(k)
		if list == nil {
			continue
		}
		_ = c.Epoch(id, func(e *Epoch, _ secret.Bytes) error { // after an error, the keyset keeps its Problem
			if n := len(list.Epochs); n > 0 {
				list.Epochs[n-1].State = Retired
			}
			list.Name = e.Attempt.Terms().Name
			list.Epochs = append(list.Epochs, ListedEpoch{Epoch: id.Epoch, Attempt: id.Attempt, State: Active})
			k.List = list
			k.Unlisted = nil
			k.Err = nil
			names = append(names, list.Name)
			return nil
		})
	}
	return names
}

// awaitingList returns a keyset's list and the one file that is ahead of it, or nil unless an
// interrupted shipment explains that file. The manifest is uploaded last, so a file that it names had its list.
func (c *Copy) awaitingList(k *Keyset) (*List, keygen.ID) {
	list, ahead := k.List, k.Unlisted
	_, known := c.Node.Lists[k.ID.String()]
	if _, err := fs.Stat(c.fsys, listName(k.ID)); errors.Is(err, fs.ErrNotExist) && !known { // a new keyset
		list, ahead = &List{ID: k.ID.String()}, k.files
	}
	if list == nil || len(ahead) != 1 || c.manifest.sequence == 0 {
		return nil, keygen.ID{}
	}
	last := ListedEpoch{State: Active}
	if n := len(list.Epochs); n > 0 {
		last = list.Epochs[n-1]
	}
	if last.State != Active || ahead[0].Epoch != last.Epoch+1 || c.manifest.roleOf(epochName(ahead[0])) != "" {
		return nil, keygen.ID{}
	}
	return list, ahead[0]
}
