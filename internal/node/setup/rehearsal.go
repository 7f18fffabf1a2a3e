package setup

import (
	"fmt"
	"slices"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/recall"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A Rehearsal says which epochs of a backup a rehearsal serves.
type Rehearsal struct {
	Epochs  []keygen.ID
	LeftOut []string // a sentence for each of the others
}

// Rehearse changes the plan to a node that only decrypts, for all keysets of the backup. The
// members keep their names, and lose their addresses.
func (r *Restoration) Rehearse() *Rehearsal {
	live := r.Cluster
	r.rehearsal = PlanRehearsal(r.from, live.MemberKeys())
	r.Policy = config.Policy{Version: 1, Clients: map[string]map[string]config.PolicyRights{}}
	r.Cluster = config.Cluster{Version: 1, Name: "rehearsal", MinThreshold: live.MinThreshold, Clients: map[string]config.PublicKey{}}
	for _, m := range live.Members {
		m.Addrs = noAddress(fmt.Sprint("member", m.Index))
		r.Cluster.Members = append(r.Cluster.Members, m)
	}
	r.Settings = config.Node{Version: 1, Name: r.Settings.Name, Cluster: "cluster.yaml", Policy: "policy.yaml",
		InsecureThresholdOne: r.Settings.InsecureThresholdOne, RequirePostQuantum: r.Settings.RequirePostQuantum}
	return r.rehearsal
}

// PlanRehearsal selects the epochs that a cluster of these nodes can serve together: each keyset's
// latest, and the earlier ones that a recall could serve beside it.
func PlanRehearsal(from *backupdir.Copy, nodes [][32]byte) *Rehearsal {
	plan := new(Rehearsal)
	for _, k := range from.Keysets {
		var latest *protocol.Terms
		for _, id := range slices.Backward(k.Held()) {
			err := from.Epoch(id, func(e *backupdir.Epoch, _ secret.Bytes) error {
				const remedy = "restore it alone, with --keyset and --epoch"
				t := e.Attempt.Terms()
				if latest != nil {
					if err := recall.SameSharing(e, latest, e.Signer); err != nil {
						return fmt.Errorf("%w; %s", err, remedy)
					}
					return nil
				}
				if _, err := t.PlacesAmong(nodes); err != nil {
					return fmt.Errorf("one of its members is no longer in the cluster file; %s", remedy)
				}
				latest = t
				return nil
			})
			if err != nil {
				plan.LeftOut = append(plan.LeftOut, fmt.Sprintf("epoch %d of keyset %s: %v", id.Epoch, k.Name(), err))
			} else {
				plan.Epochs = append(plan.Epochs, id)
			}
		}
	}
	return plan
}

// Install writes the epochs, and then the identity.
func (plan *Rehearsal) Install(s *store.Sealer, from *backupdir.Copy) error {
	if err := s.FS().MkdirAll(recall.RehearsalDir, 0o700); err != nil {
		return err
	}
	for _, id := range plan.Epochs {
		err := from.Epoch(id, func(_ *backupdir.Epoch, plain secret.Bytes) error { return s.Write(recall.RehearsalFile(id), plain) })
		if err != nil {
			return err
		}
	}
	return s.Write(store.KeyFile, from.Node.Seed)
}
