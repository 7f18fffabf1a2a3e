package capability

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/protocol"
)

// A fakeNode gives one result to every request, after a delay.
type fakeNode struct {
	response []byte
	err      error
	delay    time.Duration
}

func (n fakeNode) Call(context.Context, int, []byte) ([]byte, error) {
	time.Sleep(n.delay)
	return n.response, n.err
}

func stating(c protocol.Capabilities) fakeNode {
	c.Wire = protocol.SupportedWire()
	c.Objects = protocol.ObjectFormats()
	c.Operations = append(c.Operations, protocol.OpCapabilities)
	return fakeNode{response: c.Append(nil)}
}

func TestAsk(t *testing.T) {
	features := map[string]Feature{
		"receipts":  Operation(protocol.OpReceipt),
		"eras":      Eras,
		"held tags": HeldTags,
		"joint":     Joint,
		"layered3":  Layered3,
		"places":    Places,
	}
	unknown := &protocol.Refusal{Code: protocol.CodeMalformed, Text: "unknown operation"}
	busy := &protocol.Refusal{Code: protocol.CodeBusy}
	for _, c := range []struct {
		name     string
		node     fakeNode
		supports []string
		predates bool
		fails    bool
	}{
		{name: "no feature", node: stating(protocol.Capabilities{})},
		{name: "an operation", node: stating(protocol.Capabilities{Operations: []protocol.Op{protocol.OpReceipt}}), supports: []string{"receipts"}},
		{name: "eras", node: stating(protocol.Capabilities{Eras: true}), supports: []string{"eras"}},
		{name: "held tags", node: stating(protocol.Capabilities{HeldTags: true}), supports: []string{"held tags"}},
		{name: "joint", node: stating(protocol.Capabilities{Joint: true}), supports: []string{"joint"}},
		{name: "layered3", node: stating(protocol.Capabilities{Layered3: true}), supports: []string{"layered3"}},
		{name: "places", node: stating(protocol.Capabilities{Places: true}), supports: []string{"places"}},
		{name: "unknown request, as a response", node: fakeNode{response: unknown.Append(nil)}, predates: true},
		{name: "unknown request, as an error", node: fakeNode{err: unknown}, predates: true},
		{name: "busy, as a response", node: fakeNode{response: busy.Append(nil)}, fails: true},
		{name: "busy, as an error", node: fakeNode{err: busy}, fails: true},
		{name: "unreachable", node: fakeNode{err: io.EOF}, fails: true},
		{name: "invalid response", node: fakeNode{response: []byte{1, 0, 7}}, fails: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			node, err := Ask(t.Context(), c.node, 1)
			if (err != nil) != c.fails {
				t.Fatalf("got error %v, want failure: %v", err, c.fails)
			}
			if c.fails && c.node.err != nil && !errors.Is(err, c.node.err) {
				t.Errorf("got error %v, want %v", err, c.node.err)
			}
			for name, feature := range features {
				want := slices.Contains(c.supports, name)
				if got := node.Supports(feature); got != want {
					t.Errorf("supports %s: got %v, want %v", name, got, want)
				}
			}
			wantClock := !c.predates && !c.fails
			if _, got := node.Skew(); got != wantClock {
				t.Errorf("clock known: got %v, want %v", got, wantClock)
			}
			if c.predates && !slices.Contains(node.Lacks(), "receipts") {
				t.Errorf("got lacks %v, want receipts among them", node.Lacks())
			}
		})
	}
}

func TestSkewCountsFromMiddleOfRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := stating(protocol.Capabilities{Clock: time.Now().Add(time.Minute).UnixMilli()})
		slow.delay = 2 * time.Second
		node, err := Ask(t.Context(), slow, 1)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := node.Skew(); got != 59*time.Second {
			t.Errorf("got %v, want 59s", got)
		}
	})
}
