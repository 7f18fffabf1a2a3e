package dkg

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"go.dedis.ch/kyber/v3"
	"go.dedis.ch/kyber/v3/share"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/testtier"
)

// These games attack steps 1 to 3 of the proof in docs/design/security.md. Where a game has no
// control inside, the mutants dkg-* that name it are its controls.

func filledSeed(b int) secret.Bytes { return secret.New(bytes.Repeat([]byte{byte(b)}, 32)) }

// seeded starts a key generation that is the same in every test run.
func seeded(t *testing.T, n, threshold int) *cluster {
	c := &cluster{t: t, runs: make([]*Run, n+1)}
	for m := 1; m <= n; m++ {
		var err error
		c.runs[m], err = New(Params{n, threshold, m, [32]byte{1}}, filledSeed(m))
		noError(t, err)
	}
	return c
}

// seededReshare generates keys, and starts to reshare them among the same members at t = 2.
func seededReshare(t *testing.T, n, oldThreshold int) (c *cluster, old []*Result) {
	c = seeded(t, n, oldThreshold)
	c.runPhases(nil)
	old = c.done(n, oldThreshold)

	members := c.runs[1].senders(PhaseKeys)
	for _, m := range members {
		base := Old{N: n, Public: old[m].Public, Index: members, Share: old[m].Share, BLSShare: old[m].BLSShare}
		var err error
		c.runs[m], err = NewReshare(Params{n, 2, m, [32]byte{2}}, base, filledSeed(m))
		noError(t, err)
	}
	return c, old
}

// interpolate returns the constant term of the polynomial that has these values, by index.
func interpolate(t *testing.T, g int, values map[int]kyber.Scalar) kyber.Scalar {
	var list []*share.PriShare
	for i, v := range values {
		list = append(list, &share.PriShare{I: i - 1, V: v})
	}
	v, err := share.RecoverSecret(groups[g], list, len(list), MaxN)
	noError(t, err)
	return v
}

// stolenKeys returns how many keys member 3 computes from its own state and member 1's justification.
func stolenKeys(t *testing.T, own *Run, old *Result, justification []byte) (count int) {
	if justification == nil {
		return 0
	}
	p, err := own.parse(PhaseJustifications, 1, justification)
	noError(t, err)

	for _, j := range p.justified {
		g, h := j.group, &own.halves[j.group]
		opened, err := own.open(g, 1, j.receiver, h.group.Point().Mul(j.ephemeral, h.keys[j.receiver]))
		noError(t, err)
		ephemeral := own.in[PhaseDeals][1].halves[g].sealed[liar].ephemeral
		received, err := own.open(g, 1, liar, h.group.Point().Mul(h.long, ephemeral))
		noError(t, err)

		dealersShare := interpolate(t, g, map[int]kyber.Scalar{j.receiver: opened, liar: received})
		key := interpolate(t, g, map[int]kyber.Scalar{1: dealersShare, liar: old.scalar(g)})
		if h.group.Point().Mul(key, nil).Equal(old.Public.key(g)) {
			count++
		}
	}
	return count
}

// In a refresh at 2 of 3, member 3 shows members 1 and 2 different group keys with one commitment.
// Their deals to each other then do not open. If member 2 complained, member 1 would open its deal
// for all to see. In the control, members take every seen list of the deals for their own.
func TestGameOpenedHonestDeal(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	for control, want := range map[bool]int{false: 0, true: 2} {
		c, old := seededReshare(t, 3, 2)
		own := c.runs[liar]
		twin, err := NewReshare(own.params, own.reshare.Old, filledSeed(9))
		noError(t, err)
		_, commits := own.ownPolys()

		c.say = func(phase Phase, from, to int, b []byte) []byte {
			if phase == PhaseKeys && from == liar && to == 2 {
				return recommit(own, twin.Say(phase), commits)
			}
			if control && phase == PhaseDeals && from != to {
				addWithoutSeen(t, c.runs[to], from, b)
				return nil
			}
			return b
		}
		c.runPhases(nil)

		if got := stolenKeys(t, own, old[liar], c.runs[1].Say(PhaseJustifications)); got != want {
			t.Errorf("control %v: member 3 alone computes %d keys, want %d", control, got, want)
		}
		if !control {
			c.wantFault(0, "different group keys", 1, 2)
		}
	}
}

func addWithoutSeen(t *testing.T, r *Run, from int, deals []byte) {
	p, err := r.parse(PhaseDeals, from, deals)
	noError(t, err)
	p.seen = r.digests(PhaseKeys)
	r.in[PhaseDeals][from] = p
	noError(t, r.advance())
}

// Member 3 complains about a good deal, and wins if the justification tells it anything more.
func TestGameFalseComplaint(t *testing.T) {
	t.Parallel()
	c, old := seededReshare(t, 3, 2)
	c.runPhases(complain(0))

	if stolenKeys(t, c.runs[liar], old[liar], c.runs[1].Say(PhaseJustifications)) != 0 {
		t.Error("member 3 alone computes a key")
	}
	c.wantFault(liar, "complained about a valid", 1, 2)
}

// repeatGroupKey makes member 3 publish member 1's group key with a valid signature, as it can if
// the two collude.
func repeatGroupKey(t *testing.T, g int) func(*Run, Phase, []byte) []byte {
	return only(PhaseKeys, func(r *Run, _ []byte) []byte {
		params := r.params
		params.Self = 1
		first, err := New(params, filledSeed(1))
		noError(t, err)

		r.halves[g].long = first.halves[g].long
		delete(r.in[PhaseKeys], liar)
		noError(t, r.sayKeys())
		return r.Say(PhaseKeys)
	})
}

func TestGameRepeatedGroupKey(t *testing.T) {
	t.Parallel()
	for g := range groups {
		c := seeded(t, 3, 2)
		c.runPhases(repeatGroupKey(t, g))

		c.wantFault(liar, "reused the group key of node 1", 2)
		if c.runs[2].Say(PhaseDeals) != nil {
			t.Errorf("%s: member 2 has dealt", groups[g].name)
		}
	}
}

// Member 3 passes off member 1's deal to member 2 as its own. It wins if member 2 decrypts that,
// since the verdict could then depend on the share. In the control, both dealers have one group key.
func TestGameCopiedDeal(t *testing.T) {
	t.Parallel()
	c := seeded(t, 3, 2)
	c.runPhases(nil)

	for g := range groups {
		h := &c.runs[2].halves[g]
		deal := c.runs[2].in[PhaseDeals][1].halves[g].sealed[2]
		shared := h.group.Point().Mul(h.long, deal.ephemeral)
		nonce := make([]byte, nonceSize)
		for _, control := range []bool{false, true} {
			if control {
				h.keys[liar] = h.keys[1]
				gcm, context, err := h.aead(1, shared)
				noError(t, err)
				deal.cipher = gcm.Seal(nil, nonce, []byte("share"), context)
			}

			gcm, context, err := h.aead(liar, shared)
			noError(t, err)
			if _, err := gcm.Open(nil, nonce, deal.cipher, context); (err == nil) != control {
				t.Errorf("%s, control %v: got the error %v", h.group.name, control, err)
			}
		}
	}
}

// The adversary sees each of a member's coins times the generator, and wins if two are equal. It
// may have the seed used in another session, and after a crash with other members' new group keys.
func TestGameRelatedCoins(t *testing.T) {
	t.Parallel()
	uses := map[[32]byte]string{}
	see := func(use string, points ...[]byte) {
		for k, point := range points {
			if earlier, ok := uses[[32]byte(point)]; ok {
				t.Errorf("coin %d of %s is also one of %s", k, use, earlier)
			}
			uses[[32]byte(point)] = use
		}
	}

	for _, c := range []struct {
		name           string
		session        byte
		seed, theirs   int
		repeatsDealing bool
	}{
		{"the first run", 1, 1, 2, false},
		{"another session", 2, 1, 2, false},
		{"another seed", 1, 3, 2, false},
		{"other group keys", 1, 1, 4, true},
	} {
		r, err := New(Params{3, 2, 1, [32]byte{c.session}}, filledSeed(c.seed))
		noError(t, err)
		for m := 2; m <= 3; m++ {
			other, err := New(Params{3, 2, m, r.params.Session}, filledSeed(c.theirs))
			noError(t, err)
			noError(t, r.Add(PhaseKeys, m, other.Say(PhaseKeys)))
		}

		dealt := r.in[PhaseDeals][1].halves[0]
		if !c.repeatsDealing {
			keyAndNonce := r.Say(PhaseKeys)[headerSize:]
			see(c.name, keyAndNonce, keyAndNonce[32:], encode(dealt.commits[0]), encode(dealt.commits[1]))
		}
		for to, deal := range dealt.sealed {
			see(fmt.Sprint(c.name, ", deal ", to), encode(deal.ephemeral), deal.keySig, deal.sig)
		}
	}

	repair := Repair{Index: 4, Helpers: []int{1, 2, 3}}
	see("a repair", encode(repair.mask(0, 1, 2, filledSeed(1))), encode(repair.mask(0, 1, 3, filledSeed(1))))
}

// This attack works, and is why the proof counts aborted attempts. 3 of 4 is reshared to t = 2, and
// members 3 and 4 withhold their responses. No honest member finishes, but those two have the keys.
func TestGameAbortedBeforeSigning(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	c, old := seededReshare(t, 4, 3)
	faulty := []int{3, 4}
	c.say = func(phase Phase, from, to int, b []byte) []byte {
		if phase == PhaseResponses && slices.Contains(faulty, from) && !slices.Contains(faulty, to) {
			return nil
		}
		return b
	}
	c.runPhases(nil)
	if c.runs[1].Phase() != PhaseResponses || c.runs[2].Phase() != PhaseResponses {
		t.Fatal("an honest member does not wait for responses")
	}

	for g := range groups {
		values := map[int]kyber.Scalar{}
		for _, m := range faulty {
			result, err := c.runs[m].Result()
			noError(t, err)
			values[m] = result.scalar(g)
		}
		if !groups[g].Point().Mul(interpolate(t, g, values), nil).Equal(old[1].Public.key(g)) {
			t.Errorf("members 3 and 4 lack the %s key", groups[g].name)
		}
	}
}
