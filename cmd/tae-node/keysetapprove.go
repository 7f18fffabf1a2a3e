package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/admin"
)

func acceptMany(s *selection) error {
	from := s.c.Flag("from").Value.String()
	var requests []admin.Request
	for _, k := range s.keysets {
		for _, r := range admin.Requests(k) {
			if from == "" || r.From == from {
				requests = append(requests, r)
				fmt.Fprintf(s.c.ErrOrStderr(), "%s: %s\n", r.Keyset, r.Text)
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
func confirmRequests(s *selection, requests []admin.Request, from string) error {
	terminal := term.IsTerminal(int(os.Stdin.Fd()))
	if slices.ContainsFunc(requests, func(r admin.Request) bool { return r.Sensitive }) && (from == "" || !terminal && !s.flag("yes")) {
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
