package trust

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"sync"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/dprf/ristretto"
	"github.com/tae/tae/internal/sdk/quorum"
	"github.com/tae/tae/protocol"
)

// A shape describes a tae3 certificate.
type shape struct {
	epoch        uint16
	generation   uint32
	keys, shares int64  // certificates differ in their public keys or shares if these do
	members      string // default: 1234
	t            int    // default: 2
	id           byte
}

func (s shape) sign(t *testing.T) *protocol.Certificate {
	if s.members == "" {
		s.members = "1234"
	}
	var keys []ed25519.PrivateKey
	for _, id := range s.members {
		keys = append(keys, stageKey(id))
	}
	c := certified3(t, keys, s.epoch, uint16(s.generation), true)
	c.T, c.Version, c.Generation, c.Keyset[1] = max(s.t, 2), s.generation, s.generation, s.id
	c.KeyPoly, c.SigPoly = c.KeyPoly[:c.T], c.SigPoly[:c.T]
	for i, factor := range []int64{s.keys, s.shares} {
		var group ristretto.Suite
		element, _ := group.Point().Mul(group.Scalar().SetInt64(factor+1), nil).MarshalBinary()
		c.KeyPoly[i] = [dprf.ElementSize]byte(element)
	}
	for i, key := range keys {
		c.Signatures[i] = c.Sign(key)
	}
	return c
}

// shows has the certificate that some nodes show, by their digits. Other nodes are down.
type shows map[string]*protocol.Certificate

// fourNodes are n1 to n4, without a network.
type fourNodes struct {
	quorum.Client
	responses sync.Map // by place
}

func (n *fourNodes) Sent(context.Context, []byte) bool { return false }

func (n *fourNodes) Call(_ context.Context, place int, _ []byte) ([]byte, error) {
	if response, up := n.responses.Load(place); up {
		return response.([]byte), nil
	}
	return nil, errors.New("down")
}

func (n *fourNodes) set(s shows) {
	n.responses.Clear()
	for nodes, cert := range s {
		for _, id := range nodes {
			n.responses.Store(int(id-'0'), protocol.KeysetsAnswer([]*protocol.Certificate{cert}))
		}
	}
}

// holding returns a client of four nodes that has adopted these certificates in turn.
func holding(t *testing.T, certs ...*protocol.Certificate) (*View, *fourNodes) {
	t.Helper()
	nodes := new(fourNodes)
	v, err := New(Config{Nodes: listOf(certs[0].Members), MinThreshold: 2, Offline: true, Errors: testErrors, Logger: slog.New(slog.DiscardHandler)},
		quorum.NewSender(nodes), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, cert := range certs {
		if err := v.Certs.follow(cert); err != nil {
			t.Fatal(err)
		}
	}
	return v, nodes
}

func reloaded(t *testing.T, v *View, minThreshold int) *View {
	t.Helper()
	c := v.config
	c.MinThreshold = minThreshold
	next, err := New(c, v.sender, v)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// leadsTo tries every way in which nodes can change the client's newest certificate, and reports whether it
// is then the one that they want.
func leadsTo(t *testing.T, v *View, wanted *protocol.Certificate) bool {
	held := v.Certs.Known("orders")
	v.Learn(1, &protocol.Refusal{Certificate: wanted.Append(nil)})
	_, _ = v.AskCertificate(t.Context(), "orders")
	v.ShowAll(t.Context(), held)
	v.DropUnheld(t.Context(), held)
	return v.Certs.Known("orders").Equal(wanted)
}

// All nodes try to lead a client from epoch 2 to stolen keys, before and after a reload. In between, it
// may have adopted an epoch 3 that nobody serves. Control: no quorum has served epoch 2.
func TestGameServedEpochStays(t *testing.T) {
	for name, game := range map[string]struct {
		detour bool
		stolen shape
	}{
		"an earlier epoch":                     {false, shape{epoch: 1, generation: 1}},
		"an earlier epoch of a higher version": {false, shape{epoch: 1, generation: 2}},
		"the same, during a new epoch":         {true, shape{epoch: 1, generation: 2}},
		"other keys, during a new epoch":       {true, shape{epoch: 2, generation: 2, keys: 1}},
	} {
		for _, served := range []bool{true, false} {
			for _, reload := range []bool{false, true} {
				used, stolen := shape{epoch: 2, generation: 1}.sign(t), game.stolen.sign(t)
				v, nodes := holding(t, used)
				if served {
					v.Remember(used)
				}
				if game.detour {
					v.Learn(1, &protocol.Refusal{Certificate: shape{epoch: 3, generation: 1}.sign(t).Append(nil)})
				}
				if reload {
					v = reloaded(t, v, 3)
				}
				nodes.set(shows{"1234": stolen})
				if won := leadsTo(t, v, stolen); won == served {
					t.Errorf("%s, served %v, reloaded %v: the nodes have won: %v", name, served, reload, won)
				}
			}
		}
	}
}

// An operation under epoch 2 ends only after the client has adopted epoch 3, or has even given that up.
// The client must not then stay with epoch 1. Control: the operation fails.
func TestGameBackThroughUnheldEpoch(t *testing.T) {
	for ends, want := range map[string]bool{"before": false, "after": false, "never": true} {
		first, second := shape{epoch: 1, generation: 1}.sign(t), shape{epoch: 2, generation: 1}.sign(t)
		v, nodes := holding(t, first, second, shape{epoch: 3, generation: 1}.sign(t))
		nodes.set(shows{"1234": first})
		if ends == "before" {
			v.Remember(second)
		}
		leadsTo(t, v, first)
		if ends == "after" {
			v.Remember(second)
		}
		if won := v.Certs.Known("orders").Equal(first); won != want {
			t.Errorf("the operation ends %s: the nodes have won: %v, want %v", ends, won, want)
		}
	}
}

// Members of a 2 of 4 keyset try to overrule generation 2 of epoch 2, under which they have served the client.
func TestGameOverrule(t *testing.T) {
	earlier, redone := shape{epoch: 2, generation: 1}.sign(t), shape{epoch: 2, generation: 2, shares: 1}.sign(t)
	unsigned := shape{epoch: 3, generation: 1}.sign(t)
	unsigned.Signatures[3] = unsigned.Signatures[0]
	for name, game := range map[string]struct {
		shows shows
		wins  bool
	}{
		"one stolen and one stale node": {shows{"12": earlier}, false},
		"no agreement":                  {shows{"12": earlier, "34": redone}, false},
		"an earlier epoch":              {shows{"1234": shape{epoch: 1, generation: 1}.sign(t)}, false},
		"other keys":                    {shows{"1234": shape{epoch: 2, generation: 1, keys: 1}.sign(t)}, false},
		"another keyset":                {shows{"1234": shape{epoch: 3, generation: 1, id: 1}.sign(t)}, false},
		"other members":                 {shows{"1234": shape{epoch: 2, generation: 1, members: "123"}.sign(t)}, false},
		"another threshold":             {shows{"1234": shape{epoch: 2, generation: 1, t: 3}.sign(t)}, false},
		"a missing signature":           {shows{"1234": unsigned}, false},
		"control: the same keys":        {shows{"123": earlier}, true},
		"control: the same numbers":     {shows{"123": redone}, true},
		"control: a higher epoch":       {shows{"123": shape{epoch: 3, generation: 1, keys: 1}.sign(t)}, true},
	} {
		held := shape{epoch: 2, generation: 2}.sign(t)
		v, nodes := holding(t, held)
		v.Remember(held)
		nodes.set(game.shows)
		if won := v.Recheck(t.Context(), held).Replaced; won != game.wins {
			t.Errorf("%s: overruled: %v, want %v", name, won, game.wins)
		}
		v.Learn(4, &protocol.Refusal{Certificate: held.Append(nil)})
		if game.wins && v.Certs.has(held) {
			t.Errorf("%s: one node has brought the lost certificate back", name)
		}
	}
}

func TestLaggingMembersOverruleNothing(t *testing.T) {
	before, refreshed := shape{epoch: 1, generation: 1}.sign(t), shape{epoch: 1, generation: 2}.sign(t)
	v, nodes := holding(t, before, refreshed)
	nodes.set(shows{"123": before, "4": refreshed})
	if v.Recheck(t.Context(), refreshed).Replaced {
		t.Error("the client has left a refresh that is being announced")
	}
	nodes.set(shows{"1234": before})
	if !v.Recheck(t.Context(), refreshed).Replaced {
		t.Error("the client keeps a refresh that no member has")
	}
}

func TestStaleNodeWithHigherVersionHidesNothing(t *testing.T) {
	used, next := shape{epoch: 2, generation: 1}.sign(t), shape{epoch: 3, generation: 1}.sign(t)
	v, nodes := holding(t, used)
	v.Remember(used)
	nodes.set(shows{"1": shape{epoch: 1, generation: 2}.sign(t), "234": next})
	if cert, err := v.AskCertificates(t.Context(), "orders", 2, AllMembers); err != nil || !cert.Equal(next) {
		t.Errorf("got another certificate than that of epoch 3, or the error %v", err)
	}
}

func censusOf(cert *protocol.Certificate, s shows) *Census {
	c := newCensus(cert)
	for nodes, shown := range s {
		for _, id := range nodes {
			c.add(int(id-'0'), []*protocol.Certificate{shown})
		}
	}
	return c
}

func TestMayShow(t *testing.T) {
	cert, unrefreshed := shape{epoch: 2, generation: 2}.sign(t), shape{epoch: 2, generation: 1}.sign(t)
	for name, test := range map[string]struct {
		shows            shows
		unserved, served bool
	}{
		"nobody responds":           {nil, false, false},
		"one member is back so far": {shows{"1": unrefreshed}, false, false},
		"one member has it":         {shows{"123": unrefreshed, "4": cert}, true, false},
		"a quorum has it":           {shows{"12": unrefreshed, "34": cert}, true, true},
		"a next epoch":              {shows{"1234": shape{epoch: 1, generation: 2}.sign(t)}, true, false},
	} {
		c := censusOf(cert, test.shows)
		if c.mayShow(false) != test.unserved || c.mayShow(true) != test.served {
			t.Errorf("%s: got %v, and once served %v; want %v and %v", name, c.mayShow(false), c.mayShow(true), test.unserved, test.served)
		}
	}
}

// The response of n1 does not verify.
func TestCensusJudges(t *testing.T) {
	cert, twin := shape{epoch: 2, generation: 1}.sign(t), shape{epoch: 2, generation: 1, keys: 1}.sign(t)
	for name, test := range map[string]struct {
		shows             shows
		convicts, excuses bool
	}{
		"nobody responds":              {nil, false, false},
		"it holds the certificate":     {shows{"1": cert, "2": twin}, true, false},
		"t others do":                  {shows{"1": twin, "23": cert}, true, false},
		"one other does":               {shows{"2": cert}, false, false},
		"it has lost the certificate":  {shows{"1": twin, "2": cert}, false, true},
		"t others have":                {shows{"23": twin}, false, true},
		"all have destroyed the epoch": {shows{"1234": shape{epoch: 3, generation: 1}.sign(t)}, false, false},
	} {
		c := censusOf(cert, test.shows)
		if c.Convicts(1) != test.convicts || c.Excuses(1) != test.excuses {
			t.Errorf("%s: convicts %v, excuses %v; want %v and %v", name, c.Convicts(1), c.Excuses(1), test.convicts, test.excuses)
		}
	}
}

// Three of four nodes serve the old client under epoch 2 while the new one is being tried.
func TestHandOver(t *testing.T) {
	for least, want := range map[int]uint16{2: 2, 4: 1} {
		first, second := shape{epoch: 1, generation: 1}.sign(t), shape{epoch: 2, generation: 2, members: "123"}.sign(t)
		old, nodes := holding(t, first)
		next := reloaded(t, old, least)
		old.Remember(second)
		old.Certs.HandOver(next.Certs)
		nodes.set(shows{"1234": first})
		leadsTo(t, next, first)
		if got := next.Certs.Known("orders").Epoch; got != want {
			t.Errorf("minimum %d: the new client has epoch %d, want %d", least, got, want)
		}
	}
}
