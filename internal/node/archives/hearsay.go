package archives

import (
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/former"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// A member that joined after a node had left has no record of it, and asks the others (docs/spec/eviction.md).

// maxNodeName bounds the name or key in such a request.
const maxNodeName = 128

// A hearsay is what members say of a former node.
type hearsay struct {
	Key config.PublicKey `json:"key"`
	// Epochs has, by keyset ID, the last epoch that it had, or 0 if it never was a member.
	Epochs map[string]uint16 `json:"epochs"`
}

// add keeps the higher epochs, so that one honest member suffices.
func (h *hearsay) add(other hearsay) {
	h.Key = other.Key
	for id, epoch := range other.Epochs {
		h.Epochs[id] = max(h.Epochs[id], epoch)
	}
}

// ExposureToRenew implements admin.AskExposureToRenew.
func (b *Backups) ExposureToRenew(ctx context.Context, name string) (admin.Exposure, error) {
	e, err := b.Exposure(ctx, name)
	unrecorded := func(k admin.KeysetExposure) bool { return k.Step == admin.StepAskElsewhere }
	if err != nil || !slices.ContainsFunc(e.Keysets, unrecorded) {
		return e, err
	}

	node, found, err := b.keysets.NodeNamed(name)
	if err != nil {
		return admin.Exposure{}, err
	}
	if found {
		name = node.Key.String()
	}
	heard := b.askAbout(ctx, name)
	if len(heard.Epochs) == 0 {
		return e, nil
	}

	node.Name = e.Node
	e = b.assess([]former.Node{node}, heard.Epochs)[0]
	if !found {
		e.Key = heard.Key.String() // only now, so that no member can pass a present one off as the node
	}
	return e, nil
}

// askAbout returns what the other nodes say of the node with this name or key.
func (b *Backups) askAbout(ctx context.Context, name string) hearsay {
	ctx, cancel := context.WithTimeout(ctx, peer.ProbeTimeout)
	defer cancel()
	request := append([]byte{peer.Version, byte(OpCensus)}, name...)

	var mu sync.Mutex
	var group sync.WaitGroup
	heard := hearsay{Epochs: map[string]uint16{}}
	for _, place := range b.cfg.Roster.Others() {
		group.Go(func() {
			var response hearsay
			body, err := b.keysets.Ask(ctx, b.cfg.Roster.Node(place).Key, request)
			if err != nil || json.Unmarshal(body, &response) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			heard.add(response)
		})
	}
	group.Wait()
	return heard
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
