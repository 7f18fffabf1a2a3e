package keygen

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig"
)

// These games attack the goals of proofs/Keygen.v in the real state machine.

var hiddenKeySizes = []dprf.Params{{N: 3, T: 2}, {N: 4, T: 2}, {N: 4, T: 3}, {N: 5, T: 3}}

// eachHiddenKey calls play for every key, with the t-1 members that do not hold it. For the
// control, it calls play again with one holder added.
func (g *group) eachHiddenKey(t *testing.T, play func(key int, corrupt []int) (won bool)) {
	t.Helper()
	layout := g.terms.Layout()
	for key := range layout.Keys() {
		holders := layout.Set(key)
		corrupt := (dprf.Set(1<<g.terms.N-1) &^ holders).Nodes()
		if play(key, corrupt) {
			t.Errorf("%d of %d: members %v get the key of %v", g.terms.T, g.terms.N, corrupt, holders)
		}
		if corrupt = append(corrupt, holders.First()); !play(key, corrupt) {
			t.Errorf("control, %d of %d: members %v do not get the key of %v", g.terms.T, g.terms.N, corrupt, holders)
		}
	}
}

// contributionsSeen returns every contribution of a member that the corrupt members get, whichever
// key it was meant for.
func (g *group) contributionsSeen(t *testing.T, from int, corrupt []int) (seen []secret.Bytes) {
	t.Helper()
	a := g.attempts[from]
	if slices.Contains(corrupt, from) {
		for _, key := range a.layout.HeldBy(from) {
			seen = append(seen, a.contribution(key))
		}
		return seen
	}
	transcript, _ := a.Transcript()
	for _, to := range corrupt {
		reveal, err := a.Reveal(to, transcript)
		if err != nil {
			t.Fatal(err)
		}
		for item := range slices.Chunk(reveal.Expose()[:reveal.Len()-sig.Size], 8+dprf.KeySize) {
			seen = append(seen, secret.Copy(item[8:]))
		}
	}
	return seen
}

// t-1 members pool the reveals that they get, and hash every combination of one contribution
// from each holder. None gives the key that they do not hold. Control: t members.
func TestGamePooledReveals(t *testing.T) {
	for _, p := range hiddenKeySizes {
		g := fixedGroup(t, p.N, p.T)
		g.toChecks(t)
		g.eachHiddenKey(t, func(key int, corrupt []int) bool {
			set := g.terms.Layout().Set(key)
			guesses := [][]secret.Bytes{nil}
			for _, from := range set.Nodes() {
				var longer [][]secret.Bytes
				for _, contribution := range g.contributionsSeen(t, from, corrupt) {
					for _, guess := range guesses {
						longer = append(longer, append(slices.Clone(guess), contribution))
					}
				}
				guesses = longer
			}
			holder := g.attempts[set.First()]
			return slices.ContainsFunc(guesses, func(guess []secret.Bytes) bool {
				k, err := holder.session.Key(set, guess)
				return err == nil && k.Equal(holder.heldKey(key))
			})
		})
	}
}

// heldKey returns this member's value of a key.
func (a *Attempt) heldKey(key int) secret.Bytes {
	return a.keys[slices.Index(a.layout.HeldBy(a.self), key)]
}

// completeGroup returns a group whose members all hold the certificate.
func completeGroup(t *testing.T, n, th int) *group {
	t.Helper()
	g := fixedGroup(t, n, th)
	if err := g.run(5); err != nil {
		t.Fatal(err)
	}
	return g
}

// t-1 members claim to have lost their keys, and every other member helps them. They do not get
// the key that they lack. Control: t members.
func TestGameFeignedLoss(t *testing.T) {
	for _, p := range hiddenKeySizes {
		g := completeGroup(t, p.N, p.T)
		g.eachHiddenKey(t, func(key int, corrupt []int) bool {
			var given []secret.Bytes
			for _, asker := range corrupt {
				for helper := 1; helper <= p.N; helper++ {
					if helper != asker {
						given = append(given, g.attempts[helper].SharedKeys(asker)...)
					}
				}
			}
			holder := g.attempts[g.terms.Layout().Set(key).First()]
			return slices.ContainsFunc(given, holder.heldKey(key).Equal)
		})
	}
}

// A helper gives a member a key of its own choice in a repair, and the member refuses it.
// Control: the member takes it under a certificate with the helper's check value, which is why
// the caller must verify the certificate.
func TestGamePlantedKey(t *testing.T) {
	g := completeGroup(t, 4, 2)
	victim, planted := g.attempts[2], secret.New(fixed("planted key"))
	for i, key := range victim.layout.HeldBy(2) {
		keys := slices.Clone(victim.Keys())
		keys[i] = planted
		if _, err := NewRepaired(victim.Certificate(), keys, g.keys[2]); !errors.Is(err, ErrKeyCheck) {
			t.Errorf("key %d: got %v, want the planted key refused", key, err)
		}

		forged := copyOfCertificate(t, victim.Certificate())
		forged.Checks[key] = victim.session.KeyCheck(victim.layout.Set(key), planted)
		if a, err := NewRepaired(forged, keys, g.keys[2]); err != nil || !a.heldKey(key).Equal(planted) {
			t.Errorf("control, key %d: the planted key is not taken: %v", key, err)
		}
		if forged.Verify(g.terms.Members) == nil {
			t.Errorf("key %d: the forged certificate verifies", key)
		}
	}
}

func copyOfCertificate(t *testing.T, cert *protocol.Certificate) *protocol.Certificate {
	t.Helper()
	c, err := protocol.ParseCertificate(cert.Append(nil))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// deliver gives member i the statements of one kind from the senders, and lets it take its steps.
func (g *group) deliver(t *testing.T, i int, kind Kind, senders ...int) error {
	t.Helper()
	for _, j := range senders {
		if err := g.give(i, g.attempts[j], kind); err != nil {
			t.Fatal(err)
		}
	}
	_, err := g.attempts[i].Step()
	return err
}

// At 3 of 3, nobody can verify member 3's check value. It shows members 1 and 2 different ones,
// and signs both certificates. Neither member completes, because each has the other's signature
// only on another certificate. Control: it shows both the same false value, and both complete.
func TestGameTwoFacedChecks(t *testing.T) {
	for _, twoFaced := range []bool{true, false} {
		g := fixedGroup(t, 3, 3)
		g.toChecks(t)
		liar := g.attempts[3]
		for i := 1; i <= 2; i++ {
			if i == 1 || twoFaced {
				payload := bytes.Clone(liar.statements[Check][3].Payload)
				payload[32]++
				liar.say(Check, payload)
			}
			if err := g.deliver(t, i, Check, 1, 2, 3); err != nil {
				t.Fatal(err)
			}
		}
		for i := 1; i <= 2; i++ {
			signature := g.attempts[i].cert.Sign(g.keys[3])
			liar.say(Certify, signature[:])
			err := g.deliver(t, i, Certify, 1, 2, 3)
			if complete := g.attempts[i].Phase() == Complete; complete == twoFaced {
				t.Errorf("two-faced %v: member %d is %v: %v", twoFaced, i, g.attempts[i].Phase(), err)
			}
		}
	}
}

// Member 3 shows member 1 a certificate in which it has signed in place of member 2. Member 1
// does not take it, whether it is waiting or has abandoned the attempt: member 2 may have no keys,
// or other ones. Control: the certificate with member 2's own signature.
func TestGameMissingSignature(t *testing.T) {
	ways := map[string]func(*Attempt, *protocol.Certificate) (bool, error){
		"Adopt": (*Attempt).Adopt,
		"Resume": func(a *Attempt, cert *protocol.Certificate) (bool, error) {
			if err := a.Abandon(); err != nil {
				t.Fatal(err)
			}
			return a.Resume(cert)
		},
	}
	for name, take := range ways {
		for _, signer := range []int{3, 2} {
			g := fixedGroup(t, 3, 2)
			g.toChecks(t)
			if err := g.deliver(t, 1, Check, 1, 2, 3); err != nil {
				t.Fatal(err)
			}
			victim := g.attempts[1]
			cert := &protocol.Certificate{Terms: *g.terms, Checks: victim.cert.Checks}
			cert.Signatures = [][sig.Size]byte{cert.Sign(g.keys[1]), cert.Sign(g.keys[signer]), cert.Sign(g.keys[3])}
			_, err := take(victim, cert)
			if complete := victim.Phase() == Complete; complete != (signer == 2) {
				t.Errorf("%s, member %d signs for member 2: member 1 is %v: %v", name, signer, victim.Phase(), err)
			}
		}
	}
}
