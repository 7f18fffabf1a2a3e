package devcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// orderLimit is the time for one order, from when its turn has come.
const orderLimit = 30 * time.Second

// operators does what the operators of all nodes would do, over the same sockets. An order returns once
// every node has carried it out. Safe for concurrent use; orders take turns.
type operators struct {
	cluster *Cluster
	log     io.Writer // gets a line for each change
	turn    sync.Mutex
}

func newOperators(c *Cluster) *operators {
	if c.o.Quiet {
		return &operators{cluster: c, log: io.Discard}
	}
	return &operators{cluster: c, log: c.o.Log}
}

// epochs is what one node lists for a keyset, the newest last.
type epochs []admin.KeysetInfo

func isDeleted(k admin.KeysetInfo) bool { return k.Deleted || k.Kind == keystate.Deleted }

// newest returns the newest epoch with keys, or nil if the keyset is unknown or deleted.
func (e epochs) newest() *admin.KeysetInfo {
	for _, k := range slices.Backward(e) {
		if hasKeys(k) {
			return &k
		}
	}
	return nil
}

func errNoKey(name string) error {
	return refusal(fmt.Sprintf("key not found: %s was deleted, or is yet to be created with POST to keys/%[1]s", name))
}

// carryOut gives an order the keyset's epochs, by the directory of each node. So that the nodes do not
// come to differ, it begins only if all of them respond, and goes on if the caller hangs up.
func (o *operators) carryOut(name string, do func(ctx context.Context, listed map[string]epochs) error) error {
	if err := protocol.CheckName(name); err != nil {
		return refusal("choose another name for the key: " + err.Error())
	}
	o.turn.Lock()
	defer o.turn.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), orderLimit)
	defer cancel()

	listed := map[string]epochs{}
	for _, dir := range o.cluster.NodeDirs() {
		known, err := settledEpochs(ctx, dir, name)
		if err != nil {
			return fmt.Errorf("changes to keys need every node, and %s does not respond: %w", filepath.Base(dir), err)
		}
		listed[dir] = known
	}
	return do(ctx, listed)
}

// proposer returns the directory of the node that makes the proposals.
func (o *operators) proposer() string { return o.cluster.dir(1) }

func (o *operators) logDone(name, change string) {
	fmt.Fprintf(o.log, "key %s: %s; in production, this needs the operators\n", name, change)
}

// create makes a keyset unless it exists. It has only the mode sealed, which is the one that the agent uses.
func (o *operators) create(name string) error {
	return o.carryOut(name, func(ctx context.Context, listed map[string]epochs) error {
		known := listed[o.proposer()]
		if slices.ContainsFunc(known, isDeleted) {
			return refusal(fmt.Sprintf("the key %s was deleted, and as in production its name cannot be used again; %s", name, remedyNewName))
		}
		if known.newest() != nil {
			return nil
		}

		var proposal *admin.KeysetInfo
		var err error
		if last := len(known) - 1; last >= 0 && known[last].Kind.Generating() { // a restart has interrupted it
			proposal = &known[last]
		} else {
			terms := o.cluster.o
			proposal, err = admin.CreateKeyset(ctx, o.proposer(), admin.NewKeyset{
				Name: name, Suite: terms.Suite, Threshold: terms.Threshold, Modes: []string{"sealed"}, AllowOne: terms.AllowOne,
			})
		}
		if err != nil {
			return err
		}
		if err := o.accept(ctx, proposal); err != nil {
			return err
		}
		o.logDone(name, "created")
		return nil
	})
}

// rotate starts the next epoch, and returns its number.
func (o *operators) rotate(name string) (epoch uint16, err error) {
	err = o.carryOut(name, func(ctx context.Context, listed map[string]epochs) error {
		newest := listed[o.proposer()].newest()
		if newest == nil {
			return errNoKey(name)
		}
		propose := admin.RotateKeyset
		if newest.Epoch == newest.LastEpoch {
			propose = admin.NewEra
		}

		proposal, err := propose(ctx, o.proposer(), name)
		if err != nil {
			return err
		}
		if err := o.accept(ctx, proposal); err != nil {
			return err
		}
		epoch = proposal.Epoch
		o.logDone(name, fmt.Sprint("rotated to version ", epoch))
		return nil
	})
	return epoch, err
}

// accept approves a proposal where auto_accept does not, as for the 33rd keyset of an hour. It returns once
// all nodes serve the epoch.
func (o *operators) accept(ctx context.Context, proposal *admin.KeysetInfo) error {
	isProposal := func(k admin.KeysetInfo) bool { return k.ServingEpoch() == proposal.ServingEpoch() }
	var acceptErr error // harmless if the node has accepted by itself meanwhile
	for _, dir := range o.cluster.NodeDirs()[1:] {
		var pending bool
		err := awaitNamed(ctx, []string{dir}, proposal.Name, func(k admin.KeysetInfo) bool {
			pending = k.Kind == keystate.Proposed
			return isProposal(k)
		})
		if err != nil {
			return err
		}
		if pending {
			_, err := admin.AcceptKeyset(ctx, dir, proposal.Name, filepath.Base(o.proposer()), false)
			acceptErr = errors.Join(acceptErr, err)
		}
	}

	if err := awaitNamed(ctx, o.cluster.NodeDirs(), proposal.Name, func(k admin.KeysetInfo) bool { return isProposal(k) && k.Serving }); err != nil {
		return errors.Join(err, acceptErr)
	}
	return nil
}

// configure closes the epochs before first, and reopens the others. With 0, it only checks that the keyset exists.
func (o *operators) configure(name string, first uint16) error {
	return o.carryOut(name, func(ctx context.Context, listed map[string]epochs) error {
		switch newest := listed[o.proposer()].newest(); {
		case newest == nil:
			return errNoKey(name)
		case first > newest.Epoch:
			return refusal(fmt.Sprintf("min_decryption_version must be at most the latest version, %d; rotate the key first", newest.Epoch))
		case first == 0:
			return nil
		}

		for dir, known := range listed {
			for _, k := range known {
				want := keystate.Retired
				if k.Epoch < first {
					want = keystate.Closed
				}
				if !hasKeys(k) || k.Kind == keystate.Active || k.Kind == want {
					continue
				}
				if _, err := admin.CloseEpoch(ctx, dir, name, k.Epoch, want == keystate.Retired); err != nil {
					return err
				}
			}
		}
		o.logDone(name, fmt.Sprint("min_decryption_version set to ", first))
		return nil
	})
}

// delete erases a keyset without a waiting period.
func (o *operators) delete(name string) error {
	if name == config.DefaultKeyset {
		return refusal("the development cluster needs the key default; " + remedyNewName + ", and delete that")
	}
	return o.carryOut(name, func(ctx context.Context, listed map[string]epochs) error {
		holders := slices.DeleteFunc(o.cluster.NodeDirs(), func(dir string) bool { return listed[dir].newest() == nil })
		if len(holders) == 0 {
			return errNoKey(name)
		}

		for _, dir := range holders {
			if _, err := admin.DeleteKeyset(ctx, dir, name, admin.Erasure{Now: true}); err != nil {
				return err
			}
		}
		if err := awaitNamed(ctx, holders, name, isDeleted); err != nil {
			return err
		}
		o.logDone(name, "deleted")
		return nil
	})
}
