package archives

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/former"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// A member that joined after a node had left has no record of it, and asks the others (docs/spec/eviction.md).

// maxNodeName bounds the name or key in such a request.
const maxNodeName = 128

// A hearsay is what one member says of a former node.
type hearsay struct {
	Key config.PublicKey `json:"key"`
	// Epochs has, by keyset ID, the last epoch that it had, or 0 if it never was a member.
	Epochs map[string]uint16 `json:"epochs"`
}

// A testimony has the responses about one node.
type testimony struct {
	responses map[[32]byte]hearsay // by the key of their sender
	toRenew   bool                 // see admin.AskExposureToRenew
}

// about returns what the responses say of one keyset.
func (t testimony) about(keyset protocol.KeysetID) former.Hearsay {
	h, id := former.Hearsay{Epochs: map[[32]byte]uint16{}, OneSuffices: t.toRenew}, keyset.String()
	for sender, response := range t.responses {
		if epoch, ok := response.Epochs[id]; ok {
			h.Epochs[sender] = epoch
		}
	}
	return h
}

// key returns the node's key according to any response that knows of it, or "".
func (t testimony) key() string {
	for _, response := range t.responses {
		if len(response.Epochs) > 0 {
			return response.Key.String()
		}
	}
	return ""
}

// askAbout returns what the other nodes say of the node with this name or key, by their keys.
func (b *Backups) askAbout(ctx context.Context, name string) map[[32]byte]hearsay {
	ctx, cancel := context.WithTimeout(ctx, peer.ProbeTimeout)
	defer cancel()
	request := append([]byte{peer.Version, byte(OpCensus)}, name...)

	var mu sync.Mutex
	var group sync.WaitGroup
	responses := map[[32]byte]hearsay{}
	for _, place := range b.cfg.Roster.Others() {
		group.Go(func() {
			var response hearsay
			key := b.cfg.Roster.Node(place).Key
			body, err := b.keysets.Ask(ctx, key, request)
			if err != nil || json.Unmarshal(body, &response) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			responses[key] = response
		})
	}
	group.Wait()
	return responses
}

// answerAbout tells a member what this node has recorded of another node, in the keysets that they share.
func (b *Backups) answerAbout(from protocol.Caller, name string) []byte {
	if len(name) > maxNodeName {
		return peer.Refusal(protocol.CodeMalformed, "malformed request for archives")
	}
	node, found, err := b.keysets.NodeNamed(name)
	if err != nil || !found {
		return peer.Refusal(protocol.CodeMalformed, "no single node is known by that name")
	}

	response := hearsay{Key: node.Key, Epochs: map[string]uint16{}}
	record := b.keysets.Former()
	for _, h := range b.keysets.Holdings() {
		if v, confirmed := b.keysets.View(h.Terms.Keyset); v.Lost() || !confirmed && !h.Deleted {
			continue // this node may have missed a change of members
		}
		if had, known := record.Had(h.Terms, node); known && h.Terms.Position(from.Key) > 0 {
			response.Epochs[h.Terms.Keyset.String()] = had.Epoch
		}
	}
	body, err := json.Marshal(response)
	if err != nil || len(body) > protocol.MaxAnswer {
		return peer.Refusal(protocol.CodeTooLarge, "the list of keysets does not fit in a response")
	}
	return peer.OK(body)
}
