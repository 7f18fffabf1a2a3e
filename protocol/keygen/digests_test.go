package keygen

import (
	"testing"

	"github.com/tae/tae/protocol"
)

// requireDigests requires that an attempt remembers the digest of each of its statements.
func requireDigests(t *testing.T, a *Attempt) {
	t.Helper()
	statements, digests := a.Statements(), a.Digests()
	if len(statements) == 0 || len(digests) != len(statements) {
		t.Fatalf("got %d digests of %d statements", len(digests), len(statements))
	}
	for i, s := range statements {
		if digests[i] != s.Digest() {
			t.Errorf("got another digest for the %v of node %d", s.Kind, s.Sender)
		}
	}
}

func TestDigestsAreThoseOfStatements(t *testing.T) {
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		g := newGroupOf(t, suite, 3, 2)
		requireDigests(t, g.attempts[2])
		if err := g.run(10); err != nil {
			t.Fatal(err)
		}
		if err := g.attempts[1].Destroy(); err != nil {
			t.Fatal(err)
		}
		requireDigests(t, g.attempts[1])
		if added, err := g.attempts[2].Add(g.attempts[1].statements[Destroy][1]); !added || err != nil {
			t.Fatalf("got %v and %v, want the statement added", added, err)
		}
		requireDigests(t, g.attempts[2])
		restored, err := Restore(g.attempts[2].Marshal(), 2, g.keys[2])
		if err != nil {
			t.Fatal(err)
		}
		requireDigests(t, restored)
	}
}
