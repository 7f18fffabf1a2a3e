package client

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/tae/tae/internal/sdk/quorum"
)

// A grouped call holds a copy of the plaintext, which is wiped after use. That includes
// calls that give up before their group is sent, and calls that are sent alone after all.
func TestSingleIsWiped(t *testing.T) {
	var taken [][]byte
	c := &Client{sender: quorum.NewSender(nil)}
	g := &grouper{c: c, isTAE3: func() bool { return false }, run: func(_ context.Context, items []Item) ([]Result, error) {
		for _, it := range items {
			taken = append(taken, it.Data)
		}
		return make([]Result, len(items)), nil
	}}
	live, cancelLive := context.WithTimeout(context.Background(), time.Minute)
	defer cancelLive()
	gone, cancel := context.WithCancel(live)
	g.flights = maxFlights
	a, b := g.newSingle(gone, Item{Data: []byte("secret of a")}), g.newSingle(live, Item{Data: []byte("secret of b")})
	if g.admit(a) || g.admit(b) {
		t.Fatal("they do not wait")
	}
	cancel()
	g.wait(a)
	(&flight{g: g}).land()
	g.wait(b)
	if len(taken) != 1 {
		t.Fatalf("%d calls left", len(taken))
	}
	for name, s := range map[string]*single{"a, who gave up": a, "b": b} {
		if !bytes.Equal(s.item.Data, make([]byte, len(s.item.Data))) {
			t.Errorf("%s: %q stays in memory", name, s.item.Data)
		}
	}
}
