//go:build system

package life

import (
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

func modelAfter(t *testing.T, text string) *model {
	t.Helper()
	steps, err := parseSteps(text)
	e2e.OrFatal(t, err)
	m, _ := rehearse(steps)
	return m
}

func TestDrawnLives(t *testing.T) {
	drawn := map[string]int{}
	for seed := range uint64(120) {
		steps := draw(seed, 20)
		if again := draw(seed, 20); slices.Index(steps, "end") != 21 || !slices.Equal(steps, again) {
			t.Fatalf("seed %d: got %v and %v, want the same 20 steps before the end", seed, steps, again)
		}
		if m := modelAfter(t, format(steps)); !m.complete() && !m.evictionOpen() || len(m.suspended()) > 0 || len(m.owed) > 0 {
			t.Errorf("%v: ended with %+v", steps, m)
		}
		drawn[string(modelAfter(t, string(steps[0])).suites)]++
		if m := modelAfter(t, string(steps[0])); m.unattended {
			drawn["unattended"]++
		} else if !m.following {
			drawn["without order_approvals"]++
		}
		if slices.ContainsFunc(steps, func(s step) bool { return strings.HasSuffix(string(s), ":overtaken") }) {
			drawn["overtaken"]++
		}
		if meetsFollower(steps) {
			drawn["inside a follower's wait"]++
		}
		for i, s := range steps {
			p, _ := s.parse()
			drawn[p.name]++
			if s.kind() != p.name {
				drawn[s.kind()]++
			}
			if p.name == "late" {
				if next, _ := steps[i+1].parse(); !next.missable {
					t.Errorf("%v: the operator of step %d misses nothing", steps, i+1)
				}
			}
			if seed < 5 {
				_, taken := rehearse(slices.Delete(slices.Clone(steps), i, i+1))
				modelAfter(t, format(taken)) // every sublist gives a life
			}
		}
	}
	for _, p := range procedures {
		if drawn[p.name] < 5 {
			t.Errorf("%s was drawn %d times, want at least 5", p.name, drawn[p.name])
		}
	}
	if tae1, both := drawn[string(onlyTAE1)], drawn[string(bothSuites)]; tae1 < 18 || tae1 > 48 || both < 18 {
		t.Errorf("got %d lives with tae1 and %d with both suites, want about 30 of each", tae1, both)
	}
	if older := drawn["restore:older"]; older < 40 {
		t.Errorf("got %d restores from an older backup, want at least 40", older)
	}
	if inside, without := drawn["inside a follower's wait"], drawn["without order_approvals"]; inside < 70 || without < 8 {
		t.Errorf("got %d lives with a step inside a follower's wait and %d without order_approvals, want at least 70 and 8", inside, without)
	}
	if unattended, overtaken := drawn["unattended"], drawn["overtaken"]; unattended < 5 || overtaken < 3 {
		t.Errorf("got %d lives with unattended rotation and %d with an overtaken step, want at least 5 and 3", unattended, overtaken)
	}
}

// meetsFollower reports whether a step of a life, other than elapse, falls inside a follower's wait.
func meetsFollower(steps []step) bool {
	for i, s := range steps {
		m, _ := rehearse(steps[:i])
		if p, _ := s.parse(); m.followerWaits() && p.name != "elapse" {
			return true
		}
	}
	return false
}

func TestWhoStillWaits(t *testing.T) {
	const ended = "erase:t2:30d elapse:t2:operators "
	for steps, want := range map[string][]string{
		ended:                                                   {"n3"},
		ended + "elapse:t2:follower":                            nil,
		ended + "replace:n1:lost":                               {"n3"},
		ended + "replace:n3:lost":                               nil,
		"late:n1 " + ended:                                      nil,
		"minority:t2 " + ended:                                  nil,
		"backup:n1 " + ended + "restore:n1:older":               {"n3", "n1"},
		ended + "backup:n1 restore:n1:older":                    {"n3"},
		ended + "backup:n3 elapse:t2:follower restore:n3:older": {"n3"},
		"erase:t2:30d replace:n3:lost elapse:t2:operators":      nil,
	} {
		if got := modelAfter(t, "install:orders:following "+steps).keysets["t2"].lagging; !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", steps, got, want)
		}
	}
}

func TestWhenNameMayBeLost(t *testing.T) {
	const ended = "signup:t4 erase:t4:30d elapse:t4:operators "
	for steps, want := range map[string]bool{
		ended + "replace:n1:lost":                                   false,
		ended + "grow grow":                                         false,
		ended + "grow grow shrink:n1":                               true,
		ended + "replace:n1:lost grow shrink:n3":                    true,
		ended + "elapse:t4:follower replace:n1:lost grow shrink:n3": false,
		"backup:n1 " + ended + "restore:n1:older":                   false,
		"backup:n1 " + ended + "restore:n1:older replace:n3:lost":   true,
	} {
		if got := modelAfter(t, "install:orders:tae3:following "+steps).keysets["t4"].nameless(); got != want {
			t.Errorf("%s: got %v, want %v", steps, got, want)
		}
	}
}

func TestEveryListedStepApplies(t *testing.T) {
	for _, steps := range givenLives {
		modelAfter(t, steps)
	}
}

func TestStepsThatDoNotApply(t *testing.T) {
	for steps, want := range map[string]string{
		"write:t1 install:orders install:tenants":                     "install:orders",
		"install:orders erase:t2:2s enable:t2 cancel:t2 signup:t2":    "install:orders erase:t2:2s",
		"install:orders stop:n1 stop:n2 yearly restore:n2:fresh":      "install:orders stop:n1",
		"install:orders restore:n1:older rotate erase:t2:3d":          "install:orders",
		"install:orders erase:t1:30d replace:n4:lost replace:n3:lost": "install:orders erase:t1:30d replace:n4:lost",
		"install:orders grow refresh shrink:n1":                       "install:orders",
		"install:orders:both shrink:n4 grow add shrink:n4 shrink:n5":  "install:orders:both add shrink:n5",
		"install:orders:tae3 shrink:n1 add grow grow grow shrink:n1":  "install:orders:tae3 add grow grow shrink:n1",
		"install:orders end end":                                      "install:orders end",
	} {
		if _, taken := rehearse(split(steps)); format(taken) != want {
			t.Errorf("%s: got %v, want %s", steps, taken, want)
		}
		if _, err := parseSteps(steps); err == nil {
			t.Errorf("%s is accepted as a life", steps)
		}
	}
}

func TestKindsOfSteps(t *testing.T) {
	counted := &tally{counts: map[string]int{}}
	counted.add(outcome{split("install:tenants grant:c1:orders2"), true, false})
	counted.add(outcome{split("grant:c2:t1 erase:t2:2s"), true, true})
	counted.add(outcome{split("restore:n12:older"), false, true})
	want := "    1 erase:2s\n    2 grant\n    1 install:tenants\n    1 restore:older\n2 lives have held, 1 of them with a step inside a follower's wait\n"
	if counted.String() != want {
		t.Errorf("got\n%swant\n%s", counted, want)
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		exitCode int
		output   string
		want     bool
	}{
		{exit.Denied, "denied by policy: no node lets this client use keyset orders", true},
		{exit.Quorum, "quorum unavailable: no reachable node admits this client", true},
		{exit.Quorum, "quorum unavailable: no node answered", false},
		{exit.Input, "open orders.0.tae: no such file or directory", false},
	} {
		if got := isRefusal(c.exitCode, c.output); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestOwedOrders(t *testing.T) {
	for _, c := range []struct {
		before string
		last   step
		want   []string // of n3
	}{
		{"", "disable:t1", nil},
		{"late:n3", "disable:t1", []string{"t1"}},
		{"late:n3 write:t1", "disable:t1", nil},
		{"stop:n3", "disable:t1", nil},
		{"stop:n3 disable:t1 enable:t1 erase:t2:2s", "start:n3", []string{"t1", "t2"}},
		{"disable:t1 enable:t1 backup:n3 erase:t2:30d", "restore:n3:older", []string{"t2"}},
		{"backup:n3 erase:t2:2s", "restore:n3:older", nil},
		{"backup:n3 stop:n3 erase:t2:2s", "restore:n3:older", []string{"t2"}},
		{"backup:n3 erase:t2:2s", "restore:n3:fresh", nil},
		{"erase:t2:30d", "end", []string{"t2"}},
	} {
		m := modelAfter(t, "install:orders "+c.before)
		applies := m.take(c.last)
		if got := m.finish(c.last)["n3"]; !applies || !slices.Equal(got, c.want) {
			t.Errorf("%s %s: got %v, want %v", c.before, c.last, got, c.want)
		}
	}
}

func TestReusedNameInheritsNothing(t *testing.T) {
	m := modelAfter(t, "install:orders client:c1:none grant:c1:t1")
	if k := m.keys[0]; !m.mayRead(k, "t1") || m.mayRead(k, "t2") {
		t.Errorf("got %+v, want a key that reads only t1", k)
	}
	m = modelAfter(t, "install:orders client:c1:reads grant:c1:t1 revoke:c1 client:c1:none")
	if len(m.keys) != 2 || m.mayRead(m.keys[0], "t1") || m.mayRead(m.keys[1], "t1") {
		t.Errorf("got %+v, want two keys that read nothing", m.keys)
	}
}

func TestNameIsNotReusedWhileGrantsMayRemain(t *testing.T) {
	for steps, want := range map[string]bool{
		"revoke:c1":                            true,
		"stop:n4 revoke:c1":                    false,
		"stop:n4 revoke:c1 start:n4":           true,
		"backup:n4 revoke:c1":                  false,
		"backup:n4 revoke:c1 restore:n4:older": true,
	} {
		m := modelAfter(t, "install:orders client:c1:none grant:c1:t1 "+steps)
		if got := m.take("client:c1:none"); got != want {
			t.Errorf("after %s: got %v, want %v", steps, got, want)
		}
	}
}

func TestChoiceOfRemedy(t *testing.T) {
	m := modelAfter(t, "install:orders signup:t3 disable:t2 erase:t3:2s")
	offered := func(effects ...admin.Effect) (remedies []admin.Remedy) {
		for _, effect := range effects {
			remedies = append(remedies, admin.Remedy{Effect: effect, Commands: []admin.Command{{}}})
		}
		return remedies
	}
	for _, c := range []struct {
		keyset   string
		remedies []admin.Remedy
		want     admin.Effect
		intended bool
	}{
		{"t1", offered(admin.GivesUp, admin.Undoes), admin.Undoes, false},
		{"t1", offered(admin.GivesUp), "", false},
		{"t2", offered(admin.Undoes), "", true},
		{"t2", offered(admin.Undoes, admin.GivesUp, admin.Completes), admin.Completes, false},
		{"t2", nil, "", false},
		{"t3", offered(admin.Undoes, admin.GivesUp), admin.GivesUp, false},
	} {
		f := doctor.JSONFinding{Level: doctor.Warn, Check: "keyset " + nameOf(c.keyset), Remedies: c.remedies}
		if got, _ := m.choose(f); got.Effect != c.want || m.intends(f) != c.intended {
			t.Errorf("%+v: got %q, intended %v", c, got.Effect, m.intends(f))
		}
	}
}

func TestShrink(t *testing.T) {
	steps, err := parseSteps("install:orders signup:t3 write:t1 stop:n2 disable:t3 start:n2 yearly")
	e2e.OrFatal(t, err)
	got := shrink(steps, func(steps []step) bool {
		m := modelAfter(t, format(steps))
		return len(m.in(disabled)) > 0
	})
	if want := "install:orders signup:t3 disable:t3"; format(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
