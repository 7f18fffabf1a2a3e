package trust

import (
	"errors"
	"testing"

	"github.com/tae/tae/protocol"
)

// each is a list of certificates that nodes 1, 2 and so on show.
func each(certs ...*protocol.Certificate) (shown []shownBy) {
	for i, cert := range certs {
		shown = append(shown, shownBy{cert, i + 1})
	}
	return shown
}

func make1(id byte, n int, version uint32) *protocol.Certificate {
	cert := &protocol.Certificate{Terms: protocol.Terms{Keyset: protocol.KeysetID{id}, Name: "default", Suite: protocol.SuiteTAE3, N: n, T: 2,
		Version: version, Generation: version, Epoch: 1, Attempt: uint16(version), Members: make([][32]byte, n)}}
	cert.KeyPoly, cert.SigPoly = make([][32]byte, 2), make([][96]byte, 2)
	return cert
}

// All nodes have signed two keysets of one name. One was given up, and a liar has completed it
// alone; it shows both. What t nodes show counts, however t is in the other one.
func TestGameKeysetGivenUp(t *testing.T) {
	c := &View{config: Config{Errors: testErrors}}
	c.roster.Store(new(Roster).with(listOf(make([][32]byte, 5)), 0))
	live, dead := make1(1, 5, 1), make1(2, 5, 1)
	if _, err := c.newestOf(each(dead, live)); !errors.Is(err, testErrors.Dispute) {
		t.Errorf("one node each: %v", err)
	}
	for _, shown := range [][]shownBy{each(dead, live, live), each(live, live, dead), append(each(dead, live, live), shownBy{dead, 1}, shownBy{live, 1})} {
		if got, err := c.newestOf(shown); err != nil || got.Keyset != live.Keyset {
			t.Errorf("%v", err)
		}
	}
	live.T = 3
	if _, err := c.newestOf(each(dead, dead, live, live)); !errors.Is(err, testErrors.Dispute) {
		t.Errorf("two liars, as many as t of theirs: %v", err)
	}
	if got, err := c.newestOf(each(dead, dead, live, live, live)); err != nil || got.Keyset != live.Keyset {
		t.Errorf("%v", err)
	}
}

// The certificate that all nodes of the cluster signed is chosen, in whatever order the
// nodes answer.
func TestWholeDecides(t *testing.T) {
	c := &View{config: Config{Errors: testErrors}}
	c.roster.Store(new(Roster).with(listOf(make([][32]byte, 5)), 0))
	whole, next, x, y := make1(1, 5, 1), make1(1, 4, 2), make1(2, 3, 1), make1(3, 3, 1)
	for i, shown := range [][]*protocol.Certificate{{x, whole}, {x, y, whole}, {whole, x, next}, {whole, next, x}, {next, x, whole}, {x, next, whole}} {
		if got, err := c.newestOf(each(shown...)); err != nil || got.Keyset != whole.Keyset {
			t.Errorf("order %d: %v", i, err)
		}
	}
}
