package setup

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tae/tae/internal/config"
	"github.com/tae/tae/internal/node/admin"
)

const replacePoll = 200 * time.Millisecond

// A Replacement is one operator's part in replacing a node in the cluster and all its keysets.
type Replacement struct {
	Dir        string
	Old        string        // a node's name
	Descriptor string        // of the new node
	Proposer   string        // a node's name
	Timeout    time.Duration // for the other nodes

	LeaversGone, AcceptExposure bool // see admin.SwapOrder

	// OnAdded is called when the checks have passed and the new node is listed, and OnWait
	// repeatedly with what remains.
	OnAdded func(*Access)
	OnWait  func(waiting []string)
}

// Run adds the new node and drives the ceremonies until no node needs the old one, which the
// caller then removes. After an error, the cluster file is restored unless a ceremony has
// begun; a second run continues.
func (r *Replacement) Run(ctx context.Context) error {
	var order admin.SwapOrder
	var files *Access
	edits, _, err := edit(ctx, r.Dir, func(a *Access) (string, error) {
		m, err := a.AddNode(ctx, r.Dir, r.Descriptor, r.Old)
		if err == nil {
			order, err = r.order(a.Cluster, m)
		}
		if files = a; err == nil {
			err = admin.BeginSwap(ctx, r.Dir, order)
		}
		return fmt.Sprintf("cluster replace: %s with %s %v at %s", r.Old, m.Name, m.Key, m.Addrs), err
	})
	if err != nil {
		return err
	}
	r.OnAdded(files)
	if err = r.wait(ctx, order); err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	if _, begun := admin.Dismiss(ctx, r.Dir, order.New); begun == nil && revert(ctx, r.Dir, edits, "cluster replace: canceled") == nil {
		return fmt.Errorf("%w\nthe files are unchanged; all operators must run the command at the same time", err)
	}
	return fmt.Errorf("%w\nboth nodes stay listed; run the command again to finish", err)
}

func (r *Replacement) order(cluster *config.Cluster, newcomer config.Member) (none admin.SwapOrder, err error) {
	cfg, err := loadNode(r.Dir)
	if err != nil {
		return none, err
	}
	old, err := leaver(cfg, cluster, r.Old)
	proposer := cluster.Member(r.Proposer)
	switch {
	case err != nil:
		return none, err
	case old.Key == newcomer.Key:
		return none, usageError("%s describes %s itself; give the descriptor of the new node", r.Descriptor, r.Old)
	case proposer == nil || proposer.Key == old.Key || proposer.Key == newcomer.Key:
		return none, usageError("--from must name a node that stays, other than the new one")
	}
	return admin.SwapOrder{Swap: admin.Swap{Old: old.Key, New: newcomer.Key, Proposer: proposer.Key}, LeaversGone: r.LeaversGone, AcceptExposure: r.AcceptExposure}, nil
}

func (r *Replacement) wait(ctx context.Context, order admin.SwapOrder) error {
	ctx, stop := context.WithTimeout(ctx, r.Timeout)
	defer stop()
	for {
		// A step runs to its end, so that the error can say what is missing.
		step, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
		waiting, err := admin.AdvanceSwap(step, r.Dir, order)
		cancel()
		if err != nil || len(waiting) == 0 {
			return err
		}
		r.OnWait(waiting)
		select {
		case <-ctx.Done():
			return &admin.Error{Text: "the replacement is unfinished:\n  " + strings.Join(waiting, "\n  "), Kind: ctx.Err()}
		case <-time.After(replacePoll):
		}
	}
}
