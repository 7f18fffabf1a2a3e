package operator

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestPoll(t *testing.T) {
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	expired, cancel := context.WithDeadline(t.Context(), time.Time{})
	defer cancel()
	failure := errors.New("no node")
	for _, c := range []struct {
		name      string
		ctx       context.Context
		interval  time.Duration
		doneAt    int
		fail      error
		want      error
		wantCode  int
		wantCalls int
	}{
		{name: "done at the third check", ctx: t.Context(), doneAt: 3, wantCalls: 3},
		{name: "failure", ctx: t.Context(), fail: failure, want: failure, wantCode: exit.Generic, wantCalls: 1},
		{name: "done past the deadline", ctx: expired, doneAt: 1, wantCalls: 1},
		{name: "deadline", ctx: expired, interval: time.Hour, want: ErrTimedOut, wantCode: exit.Quorum, wantCalls: 1},
		{name: "signal", ctx: canceled, interval: time.Hour, want: ErrInterrupted, wantCode: exit.Interrupted, wantCalls: 1},
	} {
		calls := 0
		err := Poll(c.ctx, c.interval, func() (bool, error) {
			calls++
			return calls == c.doneAt, c.fail
		})
		if !errors.Is(err, c.want) || exit.Code(err) != c.wantCode || calls != c.wantCalls {
			t.Errorf("%s: got %v (code %d) after %d checks, want %v (code %d) after %d", c.name, err, exit.Code(err), calls, c.want, c.wantCode, c.wantCalls)
		}
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// mentions reports whether an error has a text, or is nil if that is empty.
func mentions(err error, text string) bool {
	return (err == nil) == (text == "") && strings.Contains(errorText(err), text)
}

func TestConfirm(t *testing.T) {
	typed := func(text string) io.Reader { return strings.NewReader(text) }
	for _, c := range []struct {
		name, word string
		in         io.Reader
		yes        bool
		want       string
		wantCode   int
	}{
		{name: "flag without a terminal", yes: true},
		{name: "flag on a terminal", in: typed("no\n"), yes: true},
		{name: "no terminal", want: "unattended", wantCode: exit.Usage},
		{name: "y", in: typed(" Y \r\n")},
		{name: "yes without a newline", in: typed("yes")},
		{name: "empty line", in: typed("\nyes\n"), want: "declined", wantCode: exit.Usage},
		{name: "end of input", in: typed(""), want: "declined", wantCode: exit.Usage},
		{name: "word", word: "orders", in: typed("orders\n")},
		{name: "word in another case", word: "orders", in: typed("Orders\n"), want: "declined", wantCode: exit.Usage},
		{name: "yes for a word", word: "orders", in: typed("yes\n"), want: "declined", wantCode: exit.Usage},
		{name: "broken terminal", in: iotest.ErrReader(errors.New("broken")), want: "broken", wantCode: exit.Generic},
	} {
		var out strings.Builder
		err := Terminal{In: c.in, Out: &out}.Confirm(Question{Prompt: "Go on? ", Word: c.word, Unattended: "unattended", Declined: "declined"}, c.yes)
		if errorText(err) != c.want || exit.Code(err) != c.wantCode {
			t.Errorf("%s: got %v (code %d), want %q (code %d)", c.name, err, exit.Code(err), c.want, c.wantCode)
		}
		if got, want := out.String() == "Go on? ", c.in != nil && !c.yes; got != want {
			t.Errorf("%s: prompted: got %v, want %v", c.name, got, want)
		}
	}
}

func proposal(epoch uint16, proposer, digest string) admin.KeysetInfo {
	return admin.KeysetInfo{Name: "orders", Kind: keystate.Proposed, Epoch: epoch, T: 2, Members: []string{"n1", "n2", "n5"}, Proposer: proposer, Proposal: digest}
}

func epochIn(epoch uint16, kind keystate.State) admin.KeysetInfo {
	return admin.KeysetInfo{Name: "orders", Kind: kind, State: kind.String(), Serving: kind.Serving(), Epoch: epoch, T: 2, Members: []string{"n1", "n2", "n5"}}
}

func TestChooseProposal(t *testing.T) {
	two, three := 2, 3
	reshare := proposal(1, "n1", "a")
	reshare.ChangesHolders = true
	other := proposal(1, "n1", "a")
	other.Name = "invoices"
	type list = []admin.KeysetInfo
	for _, c := range []struct {
		name, from    string
		terms         Terms
		keysets       list
		want, wantErr string
	}{
		{name: "the only one", terms: Terms{Threshold: &two}, keysets: list{proposal(2, "n1", "a")}, want: "a"},
		{name: "members in any order", terms: Terms{Members: &[]string{"n5", "n1", "n2"}}, keysets: list{proposal(2, "n1", "a")}, want: "a"},
		{name: "other threshold", terms: Terms{Threshold: &three}, keysets: list{proposal(2, "n1", "a")}, wantErr: "other terms"},
		{name: "other members", terms: Terms{Members: &[]string{}}, keysets: list{proposal(2, "n1", "a")}, wantErr: "other terms"},
		{name: "other keyset", keysets: list{other}, wantErr: "nothing awaits your approval: no proposal named orders"},
		{name: "two proposers", keysets: list{proposal(2, "n1", "a"), proposal(2, "n2", "b")}, wantErr: "name the proposer"},
		{name: "the named proposer", from: "n1", keysets: list{proposal(2, "n1", "a"), proposal(2, "n2", "b")}, want: "a"},
		{name: "a member's latest", from: "n1", keysets: list{proposal(2, "n1", "a"), proposal(3, "n1", "b")}, want: "b"},
		{name: "sensitive without a proposer", keysets: list{reshare}, wantErr: "name the proposer"},
	} {
		got, err := c.terms.choose(c.keysets, admin.Approval{Keyset: "orders", From: c.from, LeaversGone: true})
		if got.Proposal != c.want || !mentions(err, c.wantErr) || got.LeaversGone != (err == nil) {
			t.Errorf("%s: got %+v and error %v, want proposal %q and error %q", c.name, got, err, c.want, c.wantErr)
		}
	}
}

func TestConfirmRequests(t *testing.T) {
	routine := admin.Request{Approval: admin.Approval{Keyset: "orders", From: "n1"}}
	rival := admin.Request{Approval: admin.Approval{Keyset: "orders", From: "n2"}}
	sensitive := admin.Request{Approval: admin.Approval{Keyset: "tenant", From: "n1"}, Sensitive: true}
	type list = []admin.Request
	for _, c := range []struct {
		name, from, typed string // nothing is typed without a terminal
		yes               bool
		requests          list
		want              string
	}{
		{name: "routine in a script", requests: list{routine}},
		{name: "routine, declined", typed: "n\n", requests: list{routine}, want: "not confirmed"},
		{name: "rivals", yes: true, requests: list{routine, rival}, want: "n1 and n2 both"},
		{name: "sensitive without a proposer", yes: true, requests: list{routine, sensitive}, want: "need --from"},
		{name: "sensitive in a script", from: "n1", requests: list{routine, sensitive}, want: "need --from"},
		{name: "sensitive with the flag", from: "n1", yes: true, requests: list{routine, sensitive}},
		{name: "sensitive, confirmed", from: "n1", typed: "y\n", requests: list{routine, sensitive}},
	} {
		terminal := Terminal{Out: io.Discard}
		if c.typed != "" {
			terminal.In = strings.NewReader(c.typed)
		}
		if err := ConfirmRequests(terminal, c.requests, c.from, c.yes); !mentions(err, c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}

func TestTakenMeanwhile(t *testing.T) {
	refusal := &admin.Error{Text: "refused"}
	for _, c := range []struct {
		failure error
		step    admin.Step
		excused bool
	}{
		{refusal, admin.StepNone, true},
		{refusal, admin.StepAwaitMembers, true},
		{refusal, admin.StepApprove, false},
		{admin.ErrNotRunning, admin.StepNone, false},
	} {
		info, err := takenMeanwhile(c.failure, func() (*admin.Plan, error) { return &admin.Plan{Step: c.step, Keyset: &admin.KeysetInfo{}}, nil })
		if (info != nil) != c.excused || errors.Is(err, c.failure) == c.excused {
			t.Errorf("%v, then %s: got %v and error %v, want excused = %v", c.failure, c.step, info, err, c.excused)
		}
	}
}

func TestRenewalDecides(t *testing.T) {
	active := epochIn(2, keystate.Active)
	newEra := proposal(3, "n5", "a")
	newEra.NewEra = true
	reshare := proposal(3, "n2", "a")
	reshare.ChangesHolders = true
	foreign := active
	foreign.Members = []string{"n1", "n2", "n4"}
	type list = []admin.KeysetInfo
	for _, c := range []struct {
		name, self string
		proposed   int
		entries    list
		want       string
	}{
		{name: "the new node begins", self: "n5", entries: list{active}, want: "propose"},
		{name: "the others wait for it", self: "n1", entries: list{active}, want: "waiting for the proposal of n5"},
		{name: "its latest proposal", self: "n1", entries: list{active, proposal(3, "n5", "a"), proposal(4, "n5", "b")}, want: "approve b"},
		{name: "another's proposal", self: "n1", entries: list{active, proposal(3, "n2", "a")}, want: "approve a"},
		{name: "a schedule came first", self: "n5", entries: list{active, proposal(3, "n1", "a")}, want: "approve a"},
		{name: "too many of others", self: "n1", proposed: maxProposals, entries: list{active, proposal(3, "n2", "a")}, want: "waiting for the proposal of n5"},
		{name: "other members", self: "n1", entries: list{active, reshare}, want: "waiting for the proposal of n5"},
		{name: "a new era", self: "n1", entries: list{active, newEra}, want: "waiting for the proposal of n5"},
		{name: "a proposal for an exposed epoch", self: "n1", entries: list{active, proposal(2, "n5", "a")}, want: "waiting for the proposal of n5"},
		{name: "an attempt under way", self: "n5", entries: list{active, epochIn(3, keystate.AwaitCommits)}, want: "epoch 3 is"},
		{name: "after an abort", self: "n5", proposed: maxProposals - 1, entries: list{active, epochIn(3, keystate.AbortedHere)}, want: "propose"},
		{name: "after too many", self: "n5", proposed: maxProposals, entries: list{active}, want: "the members have aborted"},
		{name: "the proposer is no member", self: "n1", entries: list{foreign}, want: "invalid keyset parameters: --from n5"},
	} {
		r := Renewal{Proposer: "n5", proposed: map[string]int{"orders": c.proposed}}
		action, err := r.decide(&admin.NodeStatus{Node: c.self}, admin.KeysetExposure{Name: "orders", LastEpoch: 2}, c.entries)
		got := action.waitFor + errorText(err)
		if action.propose {
			got += "propose"
		}
		if action.approve != nil {
			got += "approve " + action.approve.Proposal
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestRenewed(t *testing.T) {
	for _, c := range []struct {
		entry admin.KeysetInfo
		want  bool
	}{
		{epochIn(2, keystate.Active), false},
		{epochIn(3, keystate.AwaitChecks), false},
		{epochIn(3, keystate.Active), true},
		{admin.KeysetInfo{Epoch: 2, Deleted: true}, true},
	} {
		if got := renewed(admin.KeysetExposure{LastEpoch: 2}, []admin.KeysetInfo{c.entry}) != nil; got != c.want {
			t.Errorf("%+v: got %v, want %v", c.entry, got, c.want)
		}
	}
}

func TestAttemptWatch(t *testing.T) {
	waiting := epochIn(2, keystate.AwaitCommits)
	waiting.Missing = []string{"n2"}
	var out strings.Builder
	watch := attemptWatch{out: &out, want: &waiting, said: map[string]bool{}}
	type list = []admin.KeysetInfo
	for _, step := range []struct {
		name             string
		entries          list
		explain          bool
		printed, wantErr string
		served           bool
	}{
		{name: "not listed yet"},
		{name: "first sight", entries: list{waiting}},
		{name: "overdue", entries: list{waiting}, explain: true, printed: "n2 is " + admin.BlockedText + "\n"},
		{name: "explained once", entries: list{waiting}, explain: true},
		{name: "aborted", entries: list{epochIn(2, keystate.AbortedHere)}, wantErr: "was aborted"},
		{name: "superseded", entries: list{epochIn(2, keystate.AbortedHere), epochIn(3, keystate.Active)}, printed: "epoch 3 takes the place of epoch 2\n", served: true},
	} {
		out.Reset()
		served, err := watch.observe(&admin.NodeStatus{Keysets: step.entries, Peers: []admin.PeerInfo{{Name: "n2", Blocked: true}}}, step.explain)
		if (served != nil) != step.served || !mentions(err, step.wantErr) || out.String() != step.printed {
			t.Errorf("%s: got %v, error %v and output %q, want %+v", step.name, served, err, out.String(), step)
		}
	}
}

func TestRepairState(t *testing.T) {
	type list = []admin.KeysetInfo
	for _, c := range []struct {
		name             string
		entries          list
		served, progress bool
		code             int
	}{
		{name: "unknown"},
		{name: "served", entries: list{epochIn(2, keystate.Active)}, served: true},
		{name: "one epoch remains", entries: list{epochIn(1, keystate.Repairing), epochIn(2, keystate.Active)}, progress: true},
		{name: "nothing to repair", entries: list{epochIn(1, keystate.NothingToRepair)}, code: exit.Epoch},
	} {
		served, progress, err := repairState(&admin.NodeStatus{Keysets: c.entries}, "orders")
		if (served != nil) != c.served || (progress != "") != c.progress || exit.Code(err) != c.code {
			t.Errorf("%s: got %v, %q and error %v, want %+v", c.name, served, progress, err, c)
		}
	}
}
