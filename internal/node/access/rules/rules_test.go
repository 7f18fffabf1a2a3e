package rules

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"slices"
	"testing"
)

const cluster = "prod"

func private(node int) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(node)}, ed25519.SeedSize))
}

func keysOf(nodes ...int) (keys []Key) {
	for _, node := range nodes {
		keys = append(keys, Key(private(node)[ed25519.SeedSize:]))
	}
	return keys
}

func version(serial uint64, file string) Version {
	return Version{Serial: serial, Approvals: 2, File: HashFile(file)}
}

func signed(v Version, signers ...int) Signed {
	s := Signed{Version: v}
	for _, node := range signers {
		s.Signatures = append(s.Signatures, Sign(private(node), cluster, v))
	}
	return s
}

func serving(v Signed) Report { return Report{InForce: v, Serving: true, Required: 2} }
func waiting(v Signed) Report { return Report{InForce: v, Required: 2} }
func approving(v Signed) Report {
	return Report{InForce: signed(v7), Waiting: v, Serving: true, Required: 2}
}

type reports map[int]Report

// viewOf returns the view of n1, at which n1 to n4 count and n5 is a spare.
func viewOf(own Report, others reports) View {
	w := View{Cluster: cluster, Self: keysOf(1)[0], Voters: keysOf(1, 2, 3, 4), Own: own, Reports: map[Key]Report{}}
	for node, report := range others {
		w.Reports[keysOf(node)[0]] = report
	}
	return w
}

var (
	v6, v7, v8, v9 = version(6, "six"), version(7, "seven"), version(8, "eight"), version(9, "nine")
	rival7, rival8 = version(7, "rival"), version(8, "rival")
)

func TestVoters(t *testing.T) {
	nodes := keysOf(1, 2, 3, 4, 5)
	for name, c := range map[string]struct {
		blocked []Key
		keysets [][]Key
		want    []Key
	}{
		"no keyset":               {want: nodes},
		"a spare":                 {keysets: [][]Key{keysOf(1, 2, 3, 4)}, want: keysOf(1, 2, 3, 4)},
		"a blocked member":        {blocked: keysOf(4), keysets: [][]Key{keysOf(1, 2, 3, 4)}, want: keysOf(1, 2, 3)},
		"amid a replacement":      {keysets: [][]Key{keysOf(1, 2, 3, 4), keysOf(1, 2, 3, 5)}, want: keysOf(1, 2, 3)},
		"a member that is absent": {keysets: [][]Key{keysOf(1, 2, 6)}, want: keysOf(1, 2)},
	} {
		if got := Voters(nodes, c.blocked, c.keysets); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %x, want %x", name, got, c.want)
		}
	}
}

func TestNewer(t *testing.T) {
	oneApproval := Version{Serial: 8, Approvals: 1, File: v8.File}
	threeApprovals := Version{Serial: 8, Approvals: 3, File: v8.File}
	misattributed := signed(v8, 4, 4)
	misattributed.Signatures[1].Signer = keysOf(2)[0]
	elsewhere := Signed{v8, []Signature{Sign(private(2), "staging", v8), Sign(private(3), "staging", v8)}}
	for name, c := range map[string]struct {
		own    Signed // the waiting approval
		others reports
		want   []Version
	}{
		"one approval":                      {others: reports{2: approving(signed(v8, 2))}},
		"two approvals":                     {others: reports{2: approving(signed(v8, 2)), 3: approving(signed(v8, 3))}, want: []Version{v8}},
		"its own and another":               {own: signed(v8, 1), others: reports{2: approving(signed(v8, 2))}, want: []Version{v8}},
		"approvals of two files":            {others: reports{2: approving(signed(v8, 2)), 3: approving(signed(rival8, 3))}},
		"one node relays both signatures":   {others: reports{4: serving(signed(v8, 2, 3))}, want: []Version{v8}},
		"a spare relays them":               {others: reports{5: waiting(signed(v8, 2, 3))}, want: []Version{v8}},
		"one member signs twice":            {others: reports{4: serving(signed(v8, 4, 4))}},
		"a signature under another name":    {others: reports{4: serving(misattributed)}},
		"signatures for another cluster":    {others: reports{4: serving(elsewhere)}},
		"signatures for another serial":     {others: reports{4: serving(Signed{Version{9, 2, v8.File}, signed(v8, 2, 3).Signatures})}},
		"a member and a spare":              {others: reports{4: serving(signed(v8, 4, 5)), 5: serving(signed(v8, 4, 5))}},
		"two reports without signatures":    {others: reports{2: serving(signed(v8)), 3: serving(signed(v8))}, want: []Version{v8}},
		"a report of a node that waits":     {others: reports{2: waiting(signed(v8)), 4: serving(signed(v8))}},
		"a report and one signature":        {others: reports{4: serving(signed(v8, 4))}},
		"an earlier version":                {others: reports{2: serving(signed(v6, 2, 3)), 3: serving(signed(v6, 2, 3))}},
		"a rival of its version":            {others: reports{2: serving(signed(rival7, 2, 3)), 3: serving(signed(rival7, 2, 3))}},
		"serials are skipped, latest first": {others: reports{2: serving(signed(v8, 2, 3)), 3: serving(signed(v9, 2, 3))}, want: []Version{v9, v8}},
		"fewer approvals than it requires":  {others: reports{4: serving(signed(oneApproval, 4))}},
		"two of three approvals":            {others: reports{2: serving(signed(threeApprovals, 2, 3)), 3: serving(signed(threeApprovals))}},
		"more approvals than it requires":   {others: reports{4: serving(signed(threeApprovals, 2, 3, 4))}, want: []Version{threeApprovals}},
		"others have left a later version":  {others: reports{2: serving(signed(Version{Serial: 9})), 3: serving(signed(Version{Serial: 9}))}},
	} {
		var got []Version
		for _, v := range viewOf(approving(c.own), c.others).Newer() {
			got = append(got, v.Version)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestConfirm(t *testing.T) {
	none, forged := signed(Version{}), signed(version(99, "forged"), 4, 5)
	left := func(serial uint64) Signed { return signed(Version{Serial: serial}) }
	all := func(r Report) reports { return reports{2: r, 3: r, 4: r} }
	for name, c := range map[string]struct {
		own         Signed
		provisional bool
		others      reports
		want        *Version // nil: it waits
	}{
		"nobody responds":                   {own: signed(v7)},
		"one serving member":                {own: signed(v7), others: reports{2: serving(signed(v7))}},
		"a member and a spare":              {own: signed(v7), others: reports{4: serving(signed(v7)), 5: serving(signed(v7))}},
		"two confirm its version":           {own: signed(v7), others: reports{2: serving(signed(v7)), 3: serving(signed(v7))}, want: &v7},
		"two have a later one":              {own: signed(v7), others: reports{2: serving(signed(v9)), 3: serving(signed(v9))}, want: &v9},
		"two have a rival":                  {own: signed(v7), others: reports{2: serving(signed(rival7)), 3: serving(signed(rival7))}, want: &rival7},
		"two are behind":                    {own: signed(v7), others: reports{2: serving(signed(v6)), 3: serving(signed(v6))}, want: &v7},
		"two have none":                     {own: none, others: reports{2: serving(none), 3: serving(none)}, want: &Version{}},
		"two have left its version":         {own: signed(v7), others: reports{2: serving(left(7)), 3: serving(left(7))}, want: &v7},
		"two have left a later one":         {own: signed(v7), others: all(serving(left(8)))},
		"it has no file, and two have left": {own: none, others: reports{2: serving(left(8)), 3: serving(left(8))}, want: &Version{Serial: 8}},
		"signatures alone":                  {own: signed(v7), others: reports{4: serving(signed(rival8, 2, 4))}},
		"two differ":                        {own: signed(v7), others: reports{2: serving(signed(v8, 2, 3)), 4: serving(signed(rival8, 2, 4))}},
		"two that wait themselves":          {own: signed(v7), others: reports{2: waiting(signed(v7)), 3: waiting(signed(v7))}},
		"all wait":                          {own: signed(v7), others: all(waiting(signed(v7))), want: &v7},
		"all wait without a version":        {own: none, provisional: true, others: all(waiting(none)), want: &Version{}},
		"all wait, and are behind":          {own: signed(v7), others: all(waiting(signed(v6))), want: &v7},
		"all wait, and one is ahead":        {own: signed(v7), others: reports{2: waiting(signed(v8, 2, 3)), 3: waiting(none), 4: waiting(none)}, want: &v8},
		"all wait, and one has no proof":    {own: signed(v7), others: reports{2: waiting(signed(v7)), 3: waiting(signed(v7)), 4: waiting(forged)}},
		"all wait, and one says it left":    {own: signed(v7), others: reports{2: waiting(none), 3: waiting(none), 4: waiting(left(99))}},
		"all respond with rivals":           {own: signed(v7), others: reports{2: serving(signed(v8, 2, 3)), 3: waiting(none), 4: serving(signed(rival8, 2, 4))}},
		"it was misled as a spare":          {own: forged, provisional: true, others: reports{2: serving(signed(v7)), 3: serving(signed(v7))}, want: &v7},
		"it was misled, and none exists":    {own: forged, provisional: true, others: all(waiting(none)), want: &Version{}},
		"it was ahead as a spare":           {own: signed(v8, 2, 3), provisional: true, others: reports{2: serving(signed(v7)), 4: serving(signed(v7))}, want: &v8},
	} {
		w := viewOf(waiting(c.own), c.others)
		w.Provisional = c.provisional
		if got, ok := w.Confirm(); ok != (c.want != nil) || ok && got.Version != *c.want {
			t.Errorf("%s: got %v and %v, want %v", name, got.Version, ok, c.want)
		}
	}
}

// With two members, all others are one node, whose word must not make a version.
func TestConfirmByOneOtherMember(t *testing.T) {
	w := viewOf(waiting(signed(v7)), reports{2: serving(signed(v8, 2))})
	w.Voters = keysOf(1, 2)
	if got, ok := w.Confirm(); ok {
		t.Errorf("got version %d, want a wait", got.Serial)
	}
}

// Raising access_approvals restarts the nodes while a version with fewer is in force.
func TestConfirmAfterRaisingApprovals(t *testing.T) {
	others := reports{2: serving(signed(v7)), 3: serving(signed(v7)), 4: serving(signed(v7))}
	for own, want := range map[Version]bool{v7: true, v6: false} {
		if _, ok := viewOf(Report{InForce: signed(own), Required: 3}, others).Confirm(); ok != want {
			t.Errorf("with version %d: got %v, want %v", own.Serial, ok, want)
		}
	}
}

func TestIsSpare(t *testing.T) {
	off := Report{Serving: true}
	for name, c := range map[string]struct {
		others reports
		want   bool
	}{
		"a new cluster":            {reports{2: waiting(signed(v7)), 3: waiting(signed(v7))}, false},
		"one node claims to serve": {reports{2: waiting(signed(v7)), 4: serving(signed(v7))}, false},
		"two lack the setting":     {reports{2: off, 3: off}, false},
		"two serve":                {reports{2: serving(signed(v7)), 3: serving(signed(v7))}, true},
	} {
		if got := viewOf(waiting(signed(v7)), c.others).IsSpare(); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestCandidates(t *testing.T) {
	stuck := waiting(signed(v7, 2, 5)) // n5 is no voter
	for name, c := range map[string]struct {
		unconfirmed, provisional bool
		shown                    Signed
		taken                    bool
	}{
		"confirmed":                       {false, false, signed(v8, 2, 3), true},
		"unconfirmed":                     {true, true, signed(v8, 2, 3), false},
		"provisional after keyset serve":  {false, true, signed(v8, 2, 3), true},
		"that, with a spare's approval":   {false, true, signed(v8, 2, 5), false},
		"that, with an earlier version":   {false, true, signed(v6, 2, 3), false},
		"that, with a rival of its first": {false, true, signed(rival7, 2, 3), false},
	} {
		w := viewOf(stuck, reports{2: {InForce: stuck.InForce, Waiting: c.shown, Required: 2}, 3: stuck, 4: stuck})
		w.Provisional = c.provisional
		got := w.Candidates(c.unconfirmed)
		taken := len(got) > 0
		if taken != c.taken || taken && got[0].Version != c.shown.Version {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestCutOff(t *testing.T) {
	for _, c := range []struct {
		inForce, next, t int
		want             bool
	}{{0, 2, 2, false}, {0, 2, 3, true}, {3, 2, 3, true}, {2, 3, 3, false}, {2, 2, 3, false}} {
		if got := CutOff(Version{Approvals: c.inForce}, Version{Approvals: c.next}, c.t); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// The values are those of docs/spec/access.md.
func TestVector(t *testing.T) {
	v := version(1, "version: 1\nserial: 1\nclients: {}\n")
	got := fmt.Sprintf("%x %x %x", v.File, v.digest(cluster), Sign(private(1), cluster, v).Value)
	const want = "6b60adc8bc45ffe73b5cc3bff2d94427d67fe203b2c5ea0803bf1b1b13244f86 b53ca07aae7a1fe85de406772389c4b6978f6fe8bc9315b92fdcbd95b49d4a22 " +
		"cfe92ade28debbe13f1b86aaf231f6f17d2c3a800048403e23a6217d76e1f2a1d8ba77930fa635875cc3b50ec8daa9e77b90a4f8d187a56421908540b0088102"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
