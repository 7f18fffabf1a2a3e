package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// expiryNotice is how long before its end a grant is listed.
const expiryNotice = 3 * 24 * time.Hour

// A task is something that needs the operator.
type task struct {
	Kind                           badge
	Subject, Text, Remedy, Command string

	Keyset string // set if the task concerns only that one
	Alike  string // all keysets that have such a task, if this one stands for them

	fault   doctor.Fault        // set with Keyset
	forMany func(string) string // if set, it rewrites commands so that they cover all those keysets
}

func (s *Server) tasks(now snapshot) []task {
	tasks := slices.Concat(s.findings(now), s.approvals(now), s.expiries(now))
	slices.SortStableFunc(tasks, func(a, b task) int { return mostUrgentFirst(a.Kind, b.Kind) })
	return tasks
}

func (s *Server) findings(now snapshot) (tasks []task) {
	for _, f := range now.Findings {
		if f.Level == doctor.OK || f.Check == doctor.Approvals {
			continue
		}
		t := task{Kind: badge{f.Level, "warning"}, Subject: f.Check, Text: f.Text, Remedy: f.Remedy, Command: s.command("doctor")}
		if f.Keyset != "" {
			t.Keyset, t.forMany = f.Keyset, f.ForMany
			t.fault = f.Fault
		}
		if f.Check == doctor.InstalledVersion { // unlike doctor, the console can outlive an upgrade
			t.Remedy = "restart this console; if the warning stays, " + t.Remedy
		}
		if f.Level == doctor.Fail {
			t.Kind.Text = "failed check"
		}
		switch {
		case len(f.Commands) > 0:
			t.Command = strings.Join(f.Commands, "\n")
			t.Remedy += ":"
		case len(f.Command) > 0:
			t.Command = s.command(f.Command...)
			t.Remedy = strings.TrimSuffix(f.Remedy, t.Command)
		default:
			t.Remedy += "; then check again:"
		}
		tasks = append(tasks, t)
	}
	return tasks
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
			t := task{Kind: badge{notice, "approval"}, Subject: "keyset " + r.Keyset, Text: r.Text, Command: s.command("keyset", "accept", r.Keyset, "--from", r.From)}
			// Figures matter in a request, so only equal ones are merged. The command still approves just one.
			t.Keyset, t.fault = r.Keyset, doctor.Fault{Kind: r.Text, Peers: r.From}
			contested := slices.ContainsFunc(proposals[r.Keyset], func(proposer string) bool { return proposer != r.From })
			if r.Sensitive {
				t.Kind.Level, t.Remedy = doctor.Warn, "confirm this with the operator of "+r.From+" first"
			} else if !contested {
				// --from would also approve a sensitive request that replaces this one.
				t.Command = s.command("keyset", "accept", r.Keyset)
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
					Text: fmt.Sprintf("%s on %s expires in %s", r.Right, g.Keyset, span(left)), Remedy: "if it is still needed, renew it on each node:",
					Command: s.command("client", "grant", g.Client.Name, g.Keyset+"="+string(r.Right), "--for", "7d")}
				if now.Approved {
					t.Remedy, t.Command = "if it is still needed, change its expiry in the access file:", s.command("access", "approve", "access.yaml")
				}
				tasks = append(tasks, t)
			}
		}
	}
	return tasks
}
