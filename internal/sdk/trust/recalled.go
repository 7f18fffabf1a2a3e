package trust

import (
	"errors"
	"fmt"

	"github.com/tae/tae/internal/cluster/description"
	"github.com/tae/tae/protocol"
)

// An erased epoch may be recalled after its members or generation have changed. Nodes then send
// an unsigned description of it (docs/spec/backups.md). It serves to decrypt and to rotate out of
// the epoch, and is never followed, shown, stored or put in evidence.

// recallVotes collects the members' refusals of one request for an epoch.
type recallVotes struct {
	newest   *protocol.Certificate
	epoch    uint16
	counts   map[string]int // by description
	archived string         // a node's advice
}

// add takes the refusal of one member, and returns the description once t have sent the same
// bytes. Fewer could all be Byzantine, and make up an epoch with objects in it.
func (v *recallVotes) add(err error) *protocol.Certificate {
	r, ok := errors.AsType[*protocol.Refusal](err)
	switch {
	case !ok || r.Code != protocol.CodeUnknownEpoch:
	case len(r.Certificate) > 0:
		if v.counts[string(r.Certificate)]++; v.counts[string(r.Certificate)] >= v.newest.T {
			d, err := description.Parse(r.Certificate, &v.newest.Terms, v.epoch)
			if err == nil {
				return d
			}
		}
	case description.IsArchived(r.Text):
		v.archived = r.Text
	}
	return nil
}

// explanation says why the epoch is unavailable.
func (v *recallVotes) explanation() string {
	most := 0
	for _, count := range v.counts {
		most = max(most, count)
	}
	switch {
	case most > 0:
		return fmt.Sprintf("it is recalled on %d of the %d members needed; ask the other operators to run `tae-node keyset recall`", most, v.newest.T)
	case v.archived != "":
		return v.archived
	}
	return "its keys may be destroyed"
}

// keepDescription keeps a description while the client follows newest.
func (c *Cache) keepDescription(newest, d *protocol.Certificate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k := c.keysets[d.Name]; k != nil && k.newest == newest {
		if k.described == nil {
			k.described = map[uint16]*protocol.Certificate{}
		}
		k.described[d.Epoch] = d
	}
}

// Refused forgets cert if it is a description. Call it when the nodes no longer serve its epoch.
func (c *Cache) Refused(cert *protocol.Certificate) {
	if !description.Is(cert) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if k := c.keysets[cert.Name]; k != nil {
		delete(k.described, cert.Epoch)
	}
}
