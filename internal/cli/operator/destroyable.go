package operator

import (
	"fmt"
	"slices"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// CheckDestroyable spares the operator a confirmation for an epoch that does not exist or is
// active. rows is the part of the node's status with that name. All other obstacles are left to the node.
//
// The exit code is that of going on: the node's after a confirmation, or that of Confirm if nobody can be asked.
func (t Terminal) CheckDestroyable(name string, epoch uint16, rows []admin.KeysetInfo) error {
	unknown := exit.Epoch
	if !t.Attended() {
		unknown = exit.Usage
	}
	if len(rows) == 0 {
		return exit.With(unknown, fmt.Errorf("%w: %s", admin.ErrUnknownKeyset, name))
	}

	ofEpoch := slices.DeleteFunc(slices.Clone(rows), func(k admin.KeysetInfo) bool { return k.Epoch != epoch })
	if len(ofEpoch) == 0 {
		return exit.With(unknown, fmt.Errorf("%w: this node holds no epoch %d of keyset %s", admin.ErrUnknownKeyset, epoch, name))
	}

	active := slices.IndexFunc(ofEpoch, func(k admin.KeysetInfo) bool { return k.Kind == keystate.Active })
	if active < 0 {
		return nil
	}
	// The node may still hold that epoch of an earlier keyset with the same name, which it has left.
	ofOtherKeyset := func(k admin.KeysetInfo) bool { return k.ID != ofEpoch[active].ID && !k.Kind.Aborted() }
	if slices.ContainsFunc(ofEpoch, ofOtherKeyset) {
		return nil
	}
	return exit.With(exit.Usage, fmt.Errorf("epoch %d is the active one of keyset %s, and only a retired epoch can be destroyed; see `tae-node keyset rotate --help`", epoch, name))
}
