package rules

import (
	"slices"
	"strings"
	"testing"
)

const now = 1_800_000_000

func TestCheckNext(t *testing.T) {
	for _, c := range []struct {
		signer Signer
		next   Version
		want   string
	}{
		{Signer{InForce: v7}, v8, ""},
		{Signer{}, version(1, "first"), ""},
		{Signer{InForce: Version{Serial: 7}}, v8, ""},
		{Signer{}, v8, "no version in force, so it must be 1"},
		{Signer{InForce: Version{Serial: 7}}, version(1, "first"), "so it must be 8"},
		{Signer{InForce: v7}, v9, "so it must be 8"},
		{Signer{InForce: v7}, v6, "outdated"},
		{Signer{InForce: v7}, rival7, "in force with other content"},
		{Signer{InForce: v7}, Version{7, 3, v7.File}, "to approve it with 3, give it the serial 8"},

		{Signer{}, v8, "Write `serial: 1800000000`, and have all approve that same file with `--skip`."},
		{Signer{InForce: v7}, version(1_900_000_000, "ahead"), "Write `serial: 1900000000`"},
		{Signer{InForce: v7, Skip: true}, v8, ""},
		{Signer{InForce: v7, Skip: true}, version(7+MaxSkip, "far"), ""},
		{Signer{InForce: v7, Skip: true}, version(8+MaxSkip, "too far"), "at most 10000000007"},
		{Signer{InForce: v7}, version(8+MaxSkip, "too far"), "at most 10000000007"},
		{Signer{InForce: v7, Skip: true}, v6, "outdated"},
		{Signer{InForce: v7, Skip: true}, rival7, "in force with other content"},

		{Signer{InForce: v7, Waiting: v8}, rival8, ""},
		{Signer{InForce: v7, Waiting: v8}, v6, "outdated"},
		{Signer{InForce: v7, Waiting: v9}, v8, "give the right file the serial 9"},
		{Signer{InForce: v6, Waiting: v9, Skip: true}, v8, "give the right file the serial 9"},
		{Signer{InForce: v7, Waiting: v9, Skip: true}, version(9, "corrected"), ""},
	} {
		c.signer.Now = now
		if err := c.signer.CheckNext(c.next); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("version %d after %d: got %v, want %q", c.next.Serial, c.signer.InForce.Serial, err, c.want)
		}
	}
}

func TestFollowsAdvice(t *testing.T) {
	const now = 1_800_000_000
	for name, c := range map[string]struct {
		inForce, next uint64
		skip, want    bool
	}{
		"as advised":                   {7, now - 60, true, true},
		"without --skip":               {7, now - 60, false, false},
		"an old time":                  {7, now - 100_000, true, false},
		"counted from a recent advice": {now - 60, now - 59, true, false},
	} {
		s := Signer{InForce: version(c.inForce, "old"), Skip: c.skip, Now: now}
		if got := s.FollowsAdvice(version(c.next, "new")); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestApproversWithout(t *testing.T) {
	claims := func(members []Key, nodes ...int) (list []Claim) {
		for _, node := range keysOf(nodes...) {
			list = append(list, Claim{node, members})
		}
		return list
	}
	without, with := keysOf(2, 3, 5), keysOf(1, 2, 3, 4)
	for name, c := range map[string]struct {
		claims []Claim
		want   []Key
	}{
		"two voters":                {claims(without, 2, 3), keysOf(2, 3)},
		"one voter":                 {claims(without, 2), nil},
		"a node that is no voter":   {claims(without, 2, 5), nil},
		"a voter that is no member": {claims(without, 2, 4), nil},
		"a lost keyset":             {claims(with, 2, 3, 4), nil},
		"one old certificate":       {append(claims(with, 2), claims(without, 3)...), nil},
	} {
		if got := viewOf(serving(signed(v7)), nil).ApproversWithout(c.claims); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %d approvers, want %d", name, len(got), len(c.want))
		}
	}
}
