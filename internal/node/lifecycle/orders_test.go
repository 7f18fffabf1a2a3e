package lifecycle

import (
	"testing"

	"github.com/tae/tae/protocol/keygen"
)

func TestMembersToErase(t *testing.T) {
	for _, c := range []struct {
		setting    OrderApprovals
		n, t, want int
	}{{0, 4, 2, 5}, {2, 3, 2, 2}, {2, 4, 2, 3}, {2, 5, 2, 4}, {2, 5, 4, 4}, {4, 5, 3, 4}} {
		if got := c.setting.ToErase(c.n, c.t); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestMayJoin(t *testing.T) {
	first := generated(1, 1)
	creation, next := Proposal{Terms: &first.Terms}, Proposal{Terms: &generated(2, 1).Terms, Base: first}
	refresh, _ := reshare(2, 2, first)
	stricter := Proposal{Terms: &generated(1, 1).Terms}
	stricter.Terms.T = 3
	for name, c := range map[string]struct {
		setting OrderApprovals
		p       Proposal
		want    bool
	}{
		"a keyset":           {2, creation, true},
		"an epoch":           {2, next, true},
		"no setting":         {0, next, false},
		"a higher setting":   {3, next, false},
		"a higher threshold": {2, stricter, false},
		"existing keys":      {2, refresh, false},
	} {
		if got := c.setting.MayJoin(c.p, Backers{1: true, 2: true, 3: false}); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestBackers(t *testing.T) {
	type message struct {
		from  int
		phase keygen.Phase
		*keygen.Statement
	}
	say := func(from, sender int, kind keygen.Kind) message {
		return message{from, keygen.AwaitCommits, &keygen.Statement{Sender: sender, Kind: kind}}
	}
	joined, otherTerms, aborting := say(1, 1, keygen.Commit), say(1, 1, keygen.Commit), say(1, 2, keygen.Proposal)
	otherTerms.Terms[0] = 1
	aborting.phase = keygen.Abandoning
	for name, c := range map[string]struct {
		messages []message
		want     int
	}{
		"two members":           {[]message{joined, say(2, 2, keygen.GroupKeys)}, 2},
		"one member twice":      {[]message{joined, joined}, 1},
		"only a proposal":       {[]message{say(1, 1, keygen.Proposal)}, 0},
		"relayed":               {[]message{say(1, 2, keygen.Commit)}, 0},
		"no member":             {[]message{say(0, 0, keygen.Commit)}, 0},
		"other terms":           {[]message{otherTerms}, 0},
		"an abort lasts":        {[]message{joined, say(1, 1, keygen.Abandon), joined}, 0},
		"an abort in the phase": {[]message{joined, aborting}, 0},
		"a relayed abort":       {[]message{joined, say(2, 1, keygen.Abandon)}, 1},
	} {
		b := Backers{}
		for _, m := range c.messages {
			b.Note(new(keygen.Statement), m.from, m.phase, []*keygen.Statement{m.Statement})
		}
		if got := b.count(); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestFollowedErasures(t *testing.T) {
	const setting = OrderApprovals(2)
	for name, c := range map[string]struct {
		retired, active []int // the members that have destroyed it
		epoch, keyset   bool
	}{
		"one member":            {retired: []int{2}, active: []int{2}},
		"the retired epoch":     {retired: []int{2, 3}, epoch: true},
		"only the active epoch": {active: []int{2, 3}},
		"both":                  {retired: []int{2, 3}, active: []int{2, 3}, keyset: true},
	} {
		retired := complete(generated(1, 1), c.retired...)
		v := viewOf(1, retired, complete(generated(2, 1), c.active...))
		if epoch, keyset := setting.MayFollowDestruction(v, retired), setting.AllBeyondUse(v); epoch != c.epoch || keyset != c.keyset {
			t.Errorf("%s: got %v and %v, want %+v", name, epoch, keyset, c)
		}
	}
}

func TestPartlyDeleted(t *testing.T) {
	v := viewOf(1, complete(generated(1, 1), 3))
	wantError(t, CheckPartlyDeleted(v, [][32]byte{keyOf(2)}), "it is deleted on n3, but not on this node; to keep its data")
	wantError(t, CheckPartlyDeleted(v, [][32]byte{keyOf(3)}), "")
}
