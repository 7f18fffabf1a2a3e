package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/tae/tae/internal/exit"
	"github.com/tae/tae/internal/node/admin"
)

// A request awaits this node's operator.
type request struct {
	admin.Approval
	text string
	// sensitive is set if it hands out shares of existing keys or excludes older clients.
	sensitive bool
}

func requestsOf(k admin.KeysetInfo) (list []request) {
	for _, member := range k.RepairsAsked {
		list = append(list, request{admin.Approval{Keyset: k.Name, From: member}, "send " + member + " its lost shares", true})
	}
	if admin.ParseState(k.State) != admin.StateProposed {
		return list
	}
	what := fmt.Sprintf("epoch %d", k.Epoch)
	switch {
	case k.ChangesHolders:
		what = "NEW MEMBERS OR THRESHOLD"
	case k.NewEra:
		what = "NEW ERA with " + what
	case k.Epoch == 1 && k.Version == 1:
		what = "new " + k.Suite + " keyset"
	case k.Generation > 1:
		what += fmt.Sprintf(", generation %d", k.Generation)
	}
	text := fmt.Sprintf("%s, %d of %s, proposed by %s", what, k.T, strings.Join(k.Members, ","), k.Proposer)
	return []request{{admin.Approval{Keyset: k.Name, From: k.Proposer, Proposal: k.Proposal}, text, k.ChangesHolders || k.NewEra}}
}

func acceptMany(s *selection) error {
	from := s.c.Flag("from").Value.String()
	var requests []request
	for _, k := range s.keysets {
		for _, r := range requestsOf(k) {
			if from == "" || r.From == from {
				requests = append(requests, r)
				fmt.Fprintf(s.c.ErrOrStderr(), "%s: %s\n", r.Keyset, r.text)
			}
		}
	}
	if len(requests) == 0 {
		return exit.With(exit.Epoch, errors.New("nothing that matches awaits approval; see `tae-node keyset list --pending`"))
	}
	if err := confirmRequests(s, requests, from); err != nil {
		return exit.With(exit.Usage, fmt.Errorf("nothing was approved: %w", err))
	}
	var outcomes []outcome
	for _, r := range requests {
		r.LeaversGone = s.flag("leavers-are-gone")
		info, err := admin.Approve(s.c.Context(), s.dir, r.Approval)
		outcomes = append(outcomes, outcome{r.Keyset, info, err})
	}
	return s.report(outcomes)
}

// confirmRequests keeps a sensitive request from passing unseen among routine ones.
func confirmRequests(s *selection, requests []request, from string) error {
	terminal := term.IsTerminal(int(os.Stdin.Fd()))
	if slices.ContainsFunc(requests, func(r request) bool { return r.sensitive }) && (from == "" || !terminal && !s.flag("yes")) {
		return errors.New("repairs, new eras and changes of members or threshold need --from NODE, and --yes without a terminal")
	}
	for i, r := range requests[1:] { // sorted by name
		if before := requests[i]; r.Keyset == before.Keyset && r.From != before.From {
			return fmt.Errorf("%s and %s both have a proposal for %s; choose with --from NODE", before.From, r.From, r.Keyset)
		}
	}
	if !terminal || s.flag("yes") {
		return nil
	}
	fmt.Fprintf(s.c.ErrOrStderr(), "Approve all %d? [y/N] ", len(requests))
	answer, _ := bufio.NewReader(os.Stdin).ReadString('\n') // no answer is no
	if !slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer))) {
		return errors.New("not confirmed")
	}
	return nil
}
