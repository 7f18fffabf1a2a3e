package keygen

import (
	"errors"
	"testing"

	"github.com/tae/tae/protocol"
)

// The caller keeps a copy of its seed, and may wipe it too early. Anybody knows what an empty seed yields.
func TestWipedSeedStopsAttempt(t *testing.T) {
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		a := newGroupOf(t, suite, 2, 2).attempts[1]
		a.seed.Wipe()
		if _, err := a.Step(); !errors.Is(err, errSeedWiped) {
			t.Errorf("%v: Step returned %v, want %v", suite, err, errSeedWiped)
		}
	}
}

func TestWipedSeedRevealsNothing(t *testing.T) {
	g := newGroup(t, 3, 2)
	a := g.attempts[1]
	for _, other := range g.attempts[2:] {
		for _, s := range other.Statements() {
			if _, err := a.Add(s); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, err := a.Step(); err != nil {
		t.Fatal(err)
	}

	a.seed.Wipe()
	transcript, _ := a.Transcript()
	if _, err := a.Reveal(2, transcript); !errors.Is(err, errSeedWiped) {
		t.Errorf("got %v, want %v", err, errSeedWiped)
	}
}

func TestWipedKeyMakesNoBackup(t *testing.T) {
	g := newGroup(t, 3, 2)
	if err := g.run(10); err != nil {
		t.Fatal(err)
	}
	g.checkComplete(t)

	g.attempts[1].Keys()[0].Wipe()
	if _, err := g.attempts[1].MarshalBackup(); err == nil {
		t.Error("got a backup that lacks a key, want an error")
	}
}
