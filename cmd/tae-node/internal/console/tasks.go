package console

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// expiryNotice is how long before its end a grant is listed.
const expiryNotice = 3 * 24 * time.Hour

// A task is something that needs the operator.
type task struct {
	Kind          badge
	Subject, Text string
	Remedies      []remedy
	Due           time.Time // set if keys are erased then

	Keyset string // set if the task concerns only that one
	Alike  string // all keysets that have such a task, if this one stands for them

	fault   doctor.Fault        // set with Keyset
	forMany func(string) string // if set, it rewrites commands so that they cover all those keysets
}

func (s *Server) tasks(now snapshot) []task {
	tasks := slices.Concat(s.findings(now), s.approvals(now), s.expiries(now))
	slices.SortStableFunc(tasks, func(a, b task) int { return cmp.Or(mostUrgentFirst(a.Kind, b.Kind), soonestFirst(a, b)) })
	return tasks
}

// soonestFirst puts the waits before other tasks, which can be put off without a loss.
func soonestFirst(a, b task) int {
	if a.Due.IsZero() != b.Due.IsZero() {
		return b.Due.Compare(a.Due)
	}
	return a.Due.Compare(b.Due)
}

func (s *Server) findings(now snapshot) (tasks []task) {
	for _, f := range now.Findings {
		if f.Check == doctor.Approvals || f.Level == doctor.OK && f.Due.IsZero() {
			continue
		}
		t := task{Kind: kindOf(f), Subject: f.Check, Text: f.Text, Remedies: s.remediesOf(f, now), Due: f.Due}
		if f.Keyset != "" {
			t.Keyset, t.forMany = f.Keyset, f.ForMany
			t.fault = f.Fault
		}
		tasks = append(tasks, t)
	}
	return tasks
}

func kindOf(f doctor.Finding) badge {
	switch f.Level {
	case doctor.OK:
		return badge{notice, "scheduled"}
	case doctor.Fail:
		return badge{f.Level, "failed check"}
	}
	return badge{f.Level, "warning"}
}

// TimeLeft says how long an operator can still cancel.
func (t task) TimeLeft() string {
	if left := time.Until(t.Due); left > 0 {
		return span(left) + " left, until " + utc(t.Due)
	}
	return "a wait has passed, so they go as soon as nothing postpones that"
}

func (s *Server) approvals(now snapshot) (tasks []task) {
	if now.Status == nil {
		return nil
	}
	proposals := map[string][]string{} // their proposers, by keyset
	for _, k := range now.epochs {
		if k.Kind == keystate.Proposed {
			proposals[k.Name] = append(proposals[k.Name], k.Proposer)
		}
	}
	for _, k := range now.epochs {
		for _, r := range admin.Requests(k) {
			t := task{Kind: badge{notice, "approval"}, Subject: "keyset " + r.Keyset, Text: r.Text}
			// Figures matter in a request, so only equal ones are merged. The command still approves just one.
			t.Keyset, t.fault = r.Keyset, doctor.Fault{Kind: r.Text, Peers: r.From}
			contested := slices.ContainsFunc(proposals[r.Keyset], func(proposer string) bool { return proposer != r.From })
			switch {
			case r.Sensitive:
				t.Kind.Level = doctor.Warn
				t.Remedies = s.here("confirm this with the operator of "+r.From+" first, then approve it", "keyset", "accept", r.Keyset, "--from", r.From)
			case contested:
				t.Remedies = s.here("to approve it", "keyset", "accept", r.Keyset, "--from", r.From)
			default: // --from would also approve a sensitive request that replaces this one
				t.Remedies = s.here("to approve it", "keyset", "accept", r.Keyset)
			}
			tasks = append(tasks, t)
		}
	}
	return tasks
}

func (s *Server) expiries(now snapshot) (tasks []task) {
	for _, g := range grants(now) {
		for _, r := range g.Rights {
			if r.Expires != 0 && !r.Expired && r.Expires.Reached(now.At.Add(expiryNotice)) {
				left := time.Unix(int64(r.Expires), 0).Sub(now.At)
				t := task{Kind: badge{notice, "expiring grant"}, Subject: "client " + g.Client.Name,
					Text:     fmt.Sprintf("%s on %s expires in %s", r.Right, g.Keyset, span(left)),
					Remedies: s.here("if it is still needed, renew it on each node", "client", "grant", g.Client.Name, g.Keyset+"="+string(r.Right), "--for", "7d")}
				if now.Approved {
					t.Remedies = s.here("if it is still needed, change its expiry in the access file", "access", "approve", "access.yaml")
				}
				tasks = append(tasks, t)
			}
		}
	}
	return tasks
}
