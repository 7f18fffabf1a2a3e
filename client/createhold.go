package client

import (
	"context"
	"encoding/hex"
	"slices"
	"sync"

	"github.com/tae/tae/internal/cluster/creation"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/rights"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/protocol"
)

// holdDeletion tells the members that have disabled a keyset that this client still uses it. One of
// them is enough, and all respond with a refusal, so there is no result.
func (c *Client) holdDeletion(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(ctx, listWait)
	defer cancel()
	nodes, _ := c.status(ctx, inner.StatusScope{Keysets: []string{name}}) // it fails only when the client is closed
	var group sync.WaitGroup
	for _, n := range nodes {
		if req := holdRequest(n, name); req != nil {
			group.Go(func() { _, _ = c.queued().Call(ctx, n.Index, req) })
		}
	}
	group.Wait()
}

// holdRequest returns the request for one node, or nil. It keeps to the rights and the epoch that the
// node has reported, or the node would log a denial, or a read of a destroyed epoch.
func holdRequest(n NodeStatus, name string) []byte {
	i := slices.IndexFunc(n.Keysets, func(k KeysetStatus) bool { return k.Name == name && keystate.Parse(k.State) == keystate.Disabled })
	if i < 0 {
		return nil
	}
	var keyset protocol.KeysetID
	_, _ = hex.Decode(keyset[:], []byte(n.Keysets[i].ID)) // this client has encoded it
	epoch := uint16(n.Keysets[i].Epoch)
	switch {
	case n.Rights == nil, slices.Contains(n.Rights[name], rights.Encrypt):
		return creation.HoldRequest(protocol.OpEncrypt, keyset, epoch)
	case slices.Contains(n.Rights[name], rights.Decrypt):
		return creation.HoldRequest(protocol.OpDecrypt, keyset, epoch)
	}
	return nil
}
