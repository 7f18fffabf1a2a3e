package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// peersWith returns a node for each state, which is that of its epoch 1 of keyset k.
func peersWith(states ...keystate.State) (others []admin.NodeAnswer) {
	for i, state := range states {
		others = append(others, admin.NodeAnswer{Name: fmt.Sprint("n", i+2), Keysets: []admin.KeysetState{{ID: "01", Name: "k", N: 3, Epoch: 1, Kind: state}}})
	}
	return others
}

// compare gives a report the diagnosis of a node with these keysets.
func (r *Report) compare(own []admin.KeysetInfo, others []admin.NodeAnswer) process {
	p := process{status: &admin.NodeStatus{Node: r.site.Node, Keysets: own}}
	r.diagnose(p, others)
	return p
}

func printed(t *testing.T, r *Report) string {
	t.Helper()
	var out strings.Builder
	if err := r.Print(&out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestMissedDeletions(t *testing.T) {
	const repair, advised = "remedy: see `tae-node keyset list` on n1\n", "tae-node keyset delete k --after 7d --dir /d\n"
	both := peersWith(keystate.Destroyed, keystate.Deleted)
	dueIn := func(days int) *admin.Destruction {
		return &admin.Destruction{State: admin.DestructionScheduled, Due: time.Now().AddDate(0, 0, days)}
	}
	for name, c := range map[string]struct {
		deletion *admin.Destruction
		members  []string
		others   []admin.NodeAnswer
		want     string
	}{
		"t have deleted it":  {others: both, want: advised},
		"one member's claim": {others: peersWith(keystate.Destroyed, keystate.Active), want: repair},
		"only disabled":      {others: peersWith(keystate.Disabled, keystate.Disabled), want: repair},
		"ordered here":       {others: both, deletion: &admin.Destruction{State: admin.DestructionPostponed}, want: "remedy: wait\n"},
		"due in a day":       {others: both, deletion: dueIn(1), want: "remedy: wait\n"},
		"due in a month":     {others: both, deletion: dueIn(30), want: advised},
		"overdue here":       {others: both, deletion: &admin.Destruction{State: admin.DestructionOverdue}, want: "delete k --now --dir /d\n"},
		"a member has left":  {others: both, members: []string{"n1", "n2", "an unlisted node"}, want: "delete k --now --dir /d\n"},
		"held here":          {others: both, deletion: &admin.Destruction{State: admin.DestructionHeld}, want: advised},
	} {
		r := testSite.newReport()
		if c.members == nil {
			c.members = testSite.Nodes
		}
		p := r.compare([]admin.KeysetInfo{{ID: "01", Name: "k", T: 2, Epoch: 1, Kind: keystate.NotServed, Deletion: c.deletion, Members: c.members}}, c.others)
		r.missedDeletions(p, r.holdings(append(slices.Clone(c.others), ownHoldings("n1", "", p.status))))
		if got := printed(t, r); !strings.HasSuffix(got, c.want) || len(r.Findings) != 1 || r.Err() == nil {
			t.Errorf("%s: got %q, want one failure that ends in %q", name, got, c.want)
		}
	}
}

// A restored node that hears of a later reshare counts that file as damaged, which stops the wait for a deletion.
func TestNoWaitIsAdvisedBesideDamagedFile(t *testing.T) {
	const now, wait, repair = "delete k --now --dir /d", "delete k --after 7d --dir /d", "repair k --dir /d"
	for name, c := range map[string]struct {
		damaged   string // the keyset
		threshold int    // as the others state it
		leftover  bool
		want      string
	}{
		"t have deleted it":       {damaged: "k", threshold: 2, want: now},
		"the threshold has risen": {damaged: "k", threshold: 3, want: repair},
		"an earlier epoch's file": {damaged: "k", threshold: 2, leftover: true, want: repair},
		"another keyset's file":   {damaged: "other", threshold: 2, want: wait},
	} {
		others := peersWith(keystate.Destroyed, keystate.Deleted)
		for _, n := range others {
			n.Keysets[0].T = c.threshold
		}
		r := testSite.newReport()
		p := r.compare([]admin.KeysetInfo{
			{ID: "01", Name: "k", T: 2, Epoch: 1, Kind: keystate.NotServed, Members: testSite.Nodes, Leftover: c.leftover},
			{Name: c.damaged, Epoch: 1, Kind: keystate.Damaged},
		}, others)
		r.missedDeletions(p, nil)
		if got := printed(t, r); strings.Count(got, "remedy:") != 1 || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want one remedy, with %q", name, got, c.want)
		}
	}
}

// A repair that no member can help with stays requested.
func TestRepairOfDeletedKeysetNamesTheWayOut(t *testing.T) {
	for _, requested := range []bool{false, true} {
		r := testSite.newReport()
		own := []admin.KeysetInfo{
			{ID: "01", Name: "k", T: 2, Epoch: 1, Kind: keystate.NotServed, Members: testSite.Nodes, Leftover: true},
			{Name: "k", Epoch: 1, Kind: keystate.Damaged},
		}
		if requested {
			own = append(own, admin.KeysetInfo{Name: "k", Kind: keystate.Repairing})
		}
		p := r.compare(own, peersWith(keystate.Destroyed, keystate.Deleted))
		r.missedDeletions(p, nil)
		if got := printed(t, r); !strings.Contains(got, `"One node is lost"`) {
			t.Errorf("requested %v: got %q, want the guide's section", requested, got)
		}
		for _, remedy := range r.last().Remedies {
			for _, c := range remedy.Commands {
				if strings.Contains(c.Line, "keyset accept") {
					t.Errorf("requested %v: a member that has deleted the keyset is to run %q", requested, c.Line)
				}
			}
		}
	}
}

func TestProposalForDeletedKeysetIsAborted(t *testing.T) {
	first := admin.KeysetInfo{ID: "01", Name: "k", T: 2, Epoch: 1, Kind: keystate.NotServed, Members: testSite.Nodes}
	deleted := admin.KeysetInfo{ID: "01", Name: "k", Epoch: 1, Kind: keystate.DestroyedHere, Deleted: true}
	next := func(kind keystate.State) admin.KeysetInfo {
		return admin.KeysetInfo{ID: "01", Name: "k", Epoch: 2, Kind: kind, Proposer: "n2"}
	}
	for kind, want := range map[keystate.State]string{keystate.AwaitCommits: "keyset abort k", keystate.AbortedHere: "keyset delete k"} {
		r := testSite.newReport()
		r.missedDeletions(r.compare([]admin.KeysetInfo{first, next(kind)}, peersWith(keystate.Deleted, keystate.Deleted)), nil)
		if got := printed(t, r); !strings.Contains(got, want) {
			t.Errorf("the proposer, %v: got %q, want %q", kind, got, want)
		}
	}
	for want, k := range map[string]admin.KeysetInfo{"keyset abort k": deleted, "keyset accept --all --from n2": first} {
		got := testSite.approval([]admin.KeysetInfo{k, next(keystate.Proposed)}, 2).Commands
		if len(got) != 1 || !strings.Contains(got[0].Line, want) {
			t.Errorf("another member, %v: got %v, want %q", k.Kind, got, want)
		}
	}
}

func TestNewKeysetThatClientsRejectIsAborted(t *testing.T) {
	for name, c := range map[string]struct {
		version        uint32
		members, least int
		want           string
	}{
		"from before the cluster grew": {1, len(testSite.Nodes) - 1, 3, "keyset abort k"},
		"the threshold was kept":       {1, len(testSite.Nodes) - 1, 2, "keyset accept --all"},
		"on all nodes":                 {1, len(testSite.Nodes), 3, "keyset accept --all"},
		"a reshare":                    {2, len(testSite.Nodes) - 1, 3, "keyset accept --all"},
	} {
		k := admin.KeysetInfo{Name: "k", N: c.members, T: 2, Version: c.version, Epoch: 1, Kind: keystate.Proposed, Proposer: "n2"}
		if got := testSite.approval([]admin.KeysetInfo{k}, c.least).Commands; len(got) != 1 || !strings.Contains(got[0].Line, c.want) {
			t.Errorf("%s: got %v, want %q", name, got, c.want)
		}
	}
}

func TestUnlistedMembers(t *testing.T) {
	first := admin.KeysetInfo{ID: "01", Name: "k", T: 2, Epoch: 1, Kind: keystate.Retired, Members: []string{"n1", "n2", "an unlisted node"}}
	second := admin.KeysetInfo{ID: "01", Name: "k", T: 2, Epoch: 2, Kind: keystate.Active, Members: testSite.Nodes}
	superseded := first
	superseded.Kind = keystate.Superseded
	ordered := first
	ordered.Destruction = &admin.Destruction{State: admin.DestructionScheduled}
	destroyed := peersWith(keystate.Destroyed, keystate.DestroyedHere)
	for i := range destroyed {
		destroyed[i].Keysets = append(destroyed[i].Keysets, admin.KeysetState{ID: "01", Name: "k", Epoch: 2, Kind: keystate.Active})
	}
	outdatedShare := first
	outdatedShare.Kind = keystate.NotServed
	repaired := second
	repaired.Epoch, repaired.Kind = 1, keystate.Retired
	newcomer := admin.NodeAnswer{Name: destroyed[1].Name, Keysets: destroyed[1].Keysets[1:]}
	withLater := func(kind keystate.State, epoch uint16) []admin.NodeAnswer {
		peers := peersWith(kind, kind)
		for i := range peers {
			peers[i].Keysets = []admin.KeysetState{{ID: "01", Epoch: epoch, Kind: kind}, {ID: "01", Epoch: epoch + 1, Kind: keystate.Active}}
		}
		return peers
	}
	const completeStatusEpochs = 2000 // beyond that, a status may omit past ones
	newcomers, abridged := withLater(keystate.Retired, 2), withLater(keystate.Destroyed, completeStatusEpochs)
	holder := admin.NodeAnswer{Name: "n4", Keysets: []admin.KeysetState{{ID: "01", Epoch: 1, Kind: keystate.Retired}, {ID: "02", Epoch: completeStatusEpochs}}}
	starting := admin.NodeAnswer{Name: "n4", Keysets: []admin.KeysetState{{ID: "01", Epoch: 1, Kind: keystate.Starting}}}
	withNewcomer := []admin.NodeAnswer{destroyed[0], newcomer}
	type epochs = []admin.KeysetInfo
	for name, c := range map[string]struct {
		own      epochs
		others   []admin.NodeAnswer
		outdated bool
		want     string
	}{
		"all are listed":           {own: epochs{second}},
		"removed by mistake":       {own: epochs{first}, want: "cluster add"},
		"others are ahead":         {own: epochs{first}, outdated: true, want: "keyset repair k"},
		"left in a later epoch":    {own: epochs{first, second}, want: "keyset repair k"},
		"destroyed by one member":  {own: epochs{first, second}, others: destroyed[:1], want: "keyset repair k"},
		"destroyed by t":           {own: epochs{first, second}, others: destroyed, want: "on n1: tae-node keyset destroy k --epoch 1 --after 7d --ignore-stores --dir /d"},
		"of an earlier version":    {own: epochs{superseded, second}, others: destroyed, want: "warn  members: this node still has"},
		"ordered here":             {own: epochs{ordered, second}, others: destroyed, want: "wait for their destruction"},
		"a newcomer never had it":  {own: epochs{superseded, second}, others: withNewcomer, want: "keyset destroy k --epoch 1"},
		"the same under tae3":      {own: epochs{outdatedShare, second}, others: withNewcomer, want: "confirm that, destroy them"},
		"abridged statuses":        {own: epochs{outdatedShare, second}, others: abridged, want: "keyset repair k"},
		"a later one is retired":   {own: epochs{superseded, second}, others: newcomers, want: "keyset destroy k --epoch 1"},
		"a member still has it":    {own: epochs{outdatedShare, second}, others: append(newcomers, holder), want: "keyset repair k"},
		"that member is starting":  {own: epochs{outdatedShare, second}, others: append(withLater(keystate.Retired, 2), starting), want: "keyset repair k"},
		"one newcomer's claim":     {own: epochs{superseded, second}, others: withNewcomer[1:]},
		"omitted, but served here": {own: epochs{first, second}, others: withNewcomer, want: "keyset repair k"},
		"omitted, but repaired":    {own: epochs{superseded, repaired, second}, others: withNewcomer},
		"deleted by t":             {own: epochs{first}, others: peersWith(keystate.Destroyed, keystate.Destroyed)},
	} {
		r := testSite.newReport()
		r.compare(c.own, c.others)
		r.unlistedMembers(c.outdated)
		got := printed(t, r)
		readmits := strings.Contains(got, "cluster add")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || readmits != (c.want == "cluster add") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestDisabledKeysetIsMissedToo(t *testing.T) {
	r := testSite.newReport()
	r.holdings(append(peersWith(keystate.Disabled, keystate.Disabled), admin.NodeAnswer{Name: "n1"}))
	if got := printed(t, r); !strings.Contains(got, "missing at n1") {
		t.Errorf("got %q, want a finding that n1 lacks the keyset", got)
	}
}

// Each of these would have a finding of its own, with advice that needs keys which nobody has.
func TestMissedDeletionIsTheOnlyFinding(t *testing.T) {
	need := admin.Need{FoundIn: []admin.StoreName{{Name: "dumps"}}}
	for name, c := range map[string]struct {
		change func(p *process)
		want   Level
	}{
		"disabled here": {func(p *process) { p.status.Keysets[0].Disabled = true }, Warn},
		"recalled":      {func(p *process) { p.status.Keysets[0].Recall = new(admin.Recall) }, Warn},
		"read":          {func(p *process) { p.status.Keysets[0].ErasedReads = []admin.ErasedRead{{New: 1}} }, Warn},
		"needed":        {func(p *process) { p.status.Backup.Needed = []admin.NeededArchive{{Keyset: "k", Need: need}} }, Warn},
		"purged":        {func(p *process) { p.status.Backup.Purged = []admin.PurgedEpoch{{Keyset: "k", Need: need}} }, Warn},
		"not served":    {func(p *process) { p.status.Keysets[0].Kind = keystate.NotServed }, Fail},
		"unready":       {func(p *process) { p.problems = []admin.Problem{{About: "keyset k", Local: true}} }, Fail},
	} {
		own := []admin.KeysetInfo{{ID: "01", Name: "k", N: 3, T: 2, Epoch: 1, Kind: keystate.Active, Members: testSite.Nodes}}
		p := process{status: &admin.NodeStatus{Node: "n1", Keysets: own, Backup: new(admin.BackupStatus)}}
		c.change(&p)
		r, cluster, others := testSite.newReport(), new(config.Cluster), peersWith(keystate.Destroyed, keystate.Deleted)
		r.diagnose(p, others)
		r.running("/d", cluster, p)
		r.archives("/d", own)
		r.answers("/d", cluster, &config.Node{Name: "n1"}, p, others, "")
		got := slices.DeleteFunc(r.Findings, func(f Finding) bool { return f.Check != "keyset k" })
		if len(got) != 1 || got[0].Level != c.want || !strings.Contains(got[0].Text, "have deleted it") {
			t.Errorf("%s: got %+v, want only the deletion, as %s", name, got, c.want)
		}
	}
}

// The members sign the destruction of their own generation, so an epoch from before a reshare is never leftover.
func TestMissedDestructionOfOutdatedEpoch(t *testing.T) {
	scheduled := &admin.Destruction{State: admin.DestructionScheduled}
	for name, c := range map[string]struct {
		epoch admin.KeysetInfo
		want  Level
	}{
		"its wait proceeds": {admin.KeysetInfo{Kind: keystate.NotServed, Destruction: scheduled}, Warn},
		"it has no wait":    {admin.KeysetInfo{Kind: keystate.NotServed}, Fail},
		"it is served":      {admin.KeysetInfo{Kind: keystate.Closed, Serving: true, Destruction: scheduled}, Fail},
	} {
		r := Site{}.newReport()
		if r.missedDestructions([]admin.KeysetInfo{c.epoch}); len(r.Findings) != 1 || r.Findings[0].Level != c.want {
			t.Errorf("%s: got %+v, want %v", name, r.Findings, c.want)
		}
	}
}
