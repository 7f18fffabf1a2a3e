package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

var testSite = Site{Node: "n1", Dir: "/d", Nodes: []string{"n1", "n2", "n3"}}

func TestTextPrintsTheRemedies(t *testing.T) {
	r := Site{Node: "n1", Dir: "my dir", Nodes: []string{"n1", "n2"}}.newReport()
	r.warn("a", "", "disabled")
	r.offerHere(admin.Undoes, "to undo that", "keyset", "enable", "k")
	r.fail("b", "see below", "damaged")
	r.offerRepair("k")
	want := `warn  a: disabled; remedy: to undo that: tae-node keyset enable k --dir 'my dir'
fail  b: damaged; remedy: see below
        # repair it; the other members' operators confirm the request out of band
        on n1: tae-node keyset repair k --dir 'my dir'
        on n2: tae-node keyset accept k --from n1 --dir DIR
`
	var got strings.Builder
	if err := r.Print(&got); err != nil || got.String() != want {
		t.Errorf("got %v:\n%swant:\n%s", err, &got, want)
	}
}

func TestTextGroupsManyKeysets(t *testing.T) {
	const tenants = 30
	r := Site{Node: "n1", Dir: "/d", Nodes: []string{"n1", "n2", "n3"}}.newReport()
	others := []admin.NodeAnswer{{Name: "n2"}, {Name: "n3"}}
	for i := range tenants {
		name := fmt.Sprintf("t%02d", i)
		others[0].Keysets = append(others[0].Keysets, admin.KeysetState{Name: name})
		r.keyset(name).fault("damaged").fail("run `tae-node keyset repair "+name+"`", "keysets/%032x-1-1.keys: damaged", i)
		r.compare(nil, others)
		r.offerRepair(name)
		r.retirement(&admin.KeysetInfo{Name: name, Kind: keystate.Active, Disabled: true})
	}
	// A pattern would also enable keysets that are meant to stay disabled.
	want := `fail  each of 30 keysets (t00, t01, t02, ...): keysets/ID-1-1.keys: damaged; remedy: run ` + "`tae-node keyset repair --all`" + `
        # repair it; the other members' operators confirm the request out of band
        on n1: tae-node keyset repair --all --dir /d
        on n2: tae-node keyset accept --all --from n1 --dir DIR
warn  each of 30 keysets (t00, t01, t02, ...): disabled on this node; remedy: if that is not intended: tae-node keyset enable NAME --dir /d
` + "`doctor --json` has one finding for each keyset, with its commands\n"
	var got strings.Builder
	if err := r.Print(&got); err != nil || got.String() != want {
		t.Errorf("got %v:\n%swant:\n%s", err, &got, want)
	}
	if len(r.Findings) != 2*tenants {
		t.Errorf("%d findings remain for JSON", len(r.Findings))
	}
}

func TestRemediesOfHolds(t *testing.T) {
	held := &admin.Destruction{State: admin.DestructionHeld, Command: "tae-node keyset destroy k"}
	deletion := &admin.Destruction{State: admin.DestructionHeld, Command: "tae-node keyset delete k"}
	for name, c := range map[string]struct {
		k    admin.KeysetInfo
		want string
	}{
		"disabled":        {admin.KeysetInfo{Kind: keystate.Active, Disabled: true}, "[undoes [keyset enable]]"},
		"a precaution":    {admin.KeysetInfo{Destruction: &admin.Destruction{State: admin.DestructionHeld, Precautionary: true}}, "[completes [keyset acknowledge]]"},
		"a held epoch":    {admin.KeysetInfo{Destruction: held}, "[completes [rotate --stores keyset destroy]]"},
		"a held deletion": {admin.KeysetInfo{Deletion: deletion, Members: []string{"n1"}}, "[undoes [keyset delete --cancel] gives_up [keyset delete]]"},
	} {
		r := testSite.newReport()
		r.retirement(&c.k)
		var got []string
		for _, remedy := range r.Findings[0].Remedies {
			var names []string
			for _, command := range remedy.Commands {
				names = append(names, commandName(command.Line))
			}
			got = append(got, fmt.Sprint(remedy.Effect, " ", names))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}

func TestDestructionEnablesKeysetsOnlyForThePass(t *testing.T) {
	remedy := testSite.destruction(admin.Exposure{Node: "n4", Keysets: []admin.KeysetExposure{
		{Name: "a", Step: admin.StepDestroy},
		{Name: "b", Step: admin.StepDestroy, EpochUse: admin.EpochUse{Suspended: &admin.Suspension{Members: []string{"n2"}}}},
		{Name: "c", Step: admin.StepWait, EpochUse: admin.EpochUse{Suspended: &admin.Suspension{Members: []string{"n2"}, Deleting: true}}},
		{Name: "d", Step: admin.StepDestroy, EpochUse: admin.EpochUse{Suspended: &admin.Suspension{Members: []string{"n2"}, Deleting: true}}},
		{Name: "e", Step: admin.StepDestroy, EpochUse: admin.EpochUse{Suspended: &admin.Suspension{Members: []string{"n2"}, Deleters: []string{"n2"}}}},
	}})
	want := `on n2: tae-node keyset enable b --dir DIR
as client ROTATOR: tae-client rotate --stores FILE
on n2: tae-node keyset disable b --dir DIR
on n1: tae-node keyset destroy --exposed-to n4 --after 7d --dir /d`
	if got := strings.Join(Finding{Remedies: []Remedy{{Remedy: remedy}}}.lines(), "\n"); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestClientGetsNoNodesCommands(t *testing.T) {
	var r Report
	r.holdings([]admin.NodeAnswer{{Name: "n2", Keysets: []admin.KeysetState{{Name: "k", N: 2, Kind: keystate.Active}}}, {Name: "n1"}})
	if len(r.Findings) != 1 || len(r.Findings[0].JSON().Remedies) > 0 {
		t.Errorf("got %+v, want one finding without commands", r.Findings)
	}
}

func TestTextQuotesTheDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	site := Site{Node: "n1", Dir: "node 1"}
	r := site.newReport()
	r.running(site.Dir, nil, askProcess(t.Context(), site.Dir))
	r.archives(site.Dir, []admin.KeysetInfo{{Name: "k", Recall: &admin.Recall{}}})
	if got := printed(t, r); strings.Count(got, "--dir 'node 1'") != 2 || strings.Contains(got, "--dir node") {
		t.Errorf("got %q, want two commands, both with the directory in quotes", got)
	}
}
