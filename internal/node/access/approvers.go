package access

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/access/rules"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// proofWait bounds the search for members that approve without this node. The node signs after it, so
// that no faulty member can hold up a revocation.
const proofWait = 2 * time.Second

// approversWithout returns voters that would not count this node's approval and do not need it, or nil
// if that is not proven in time.
func (k *Keeper) approversWithout(ctx context.Context, t peer.Transport) (approvers []rules.Key) {
	k.mu.Lock()
	keysets := k.cfg.Keysets()
	w := k.view(keysets, nil)
	k.mu.Unlock()
	own := map[protocol.KeysetID]bool{}
	for _, terms := range keysets {
		own[terms.Keyset] = true
	}

	ctx, cancel := context.WithTimeout(ctx, proofWait)
	defer cancel()
	var mu sync.Mutex
	var group sync.WaitGroup
	claims := map[protocol.KeysetID][]rules.Claim{}
	for _, place := range k.cfg.Roster.Others() {
		node := rules.Key(k.cfg.Roster.Node(place).Key)
		if !slices.Contains(w.Voters, node) {
			continue
		}
		group.Go(func() {
			k.askOtherKeysets(ctx, t, place, own, func(cert *protocol.Certificate) {
				mu.Lock()
				defer mu.Unlock()
				claims[cert.Keyset] = append(claims[cert.Keyset], rules.Claim{Node: node, Members: cert.Members})
				if proven := w.ApproversWithout(claims[cert.Keyset]); proven != nil {
					approvers = proven
					cancel()
				}
			})
		})
	}
	group.Wait()
	return approvers
}

// askOtherKeysets calls found once for each keyset that the node at a place serves and that is not
// among own, with its verified certificate. The status alone does not suffice: a restored node lacks
// keysets of which it is a member.
func (k *Keeper) askOtherKeysets(ctx context.Context, t peer.Transport, place int, own map[protocol.KeysetID]bool, found func(*protocol.Certificate)) {
	status := peer.Probe(ctx, t, place, "").Status
	if status == nil {
		return
	}
	asked := map[protocol.KeysetID]bool{}
	for _, row := range status.Keysets {
		state := keystate.Parse(row.State)
		serves := state == keystate.Active || state == keystate.Disabled
		if !serves || own[row.ID] || asked[row.ID] {
			continue
		}
		asked[row.ID] = true
		response, err := t.Call(ctx, place, peer.CertificateRequest(row.Name))
		if err != nil {
			return
		}
		certs, _ := protocol.ParseKeysetsAnswer(response) // a refusal proves nothing
		i := slices.IndexFunc(certs, func(c *protocol.Certificate) bool { return c.Keyset == row.ID && c.Epoch == row.Epoch })
		if i < 0 {
			continue
		}
		if _, err := certs[i].VerifyAmong(k.cfg.Roster.Keys()); err == nil {
			found(certs[i])
		}
	}
}
