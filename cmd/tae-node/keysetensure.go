package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/admin"
)

// ensureKeyset is `keyset create --ensure`.
func ensureKeyset(c *cobra.Command, dir string, k admin.NewKeyset, w waiting) error {
	deadline := time.Now().Add(w.timeout)
	plan, err := awaitProposal(c, dir, k, deadline)
	if err != nil {
		return adminExit(err)
	}
	info, changed, err := takeStep(c, dir, k, plan)
	if err != nil {
		return adminExit(err)
	}
	if plan.Step != admin.StepNone {
		w.timeout = max(time.Until(deadline), 2*pollInterval) // time to look at least once
		if info, err = w.await(c, dir, info); err != nil {
			return err
		}
	}
	if w.json {
		return cli.PrintJSON(c.OutOrStdout(), struct {
			*admin.KeysetInfo
			Changed bool `json:"changed"`
		}{info, changed})
	}
	cli.NoteChange(c, changed, "keyset "+k.Name)
	return printKeyset(c, info, false)
}

// awaitProposal returns the node's plan once that is not to wait for another member's proposal.
func awaitProposal(c *cobra.Command, dir string, k admin.NewKeyset, deadline time.Time) (*admin.Plan, error) {
	for first := true; ; first = false {
		plan, err := admin.PlanKeyset(c.Context(), dir, k)
		if err != nil || plan.Step != admin.StepAwaitProposal {
			return plan, err
		}
		waiting := fmt.Sprintf("waiting for %s to propose keyset %s; its operator must run the same command", plan.Proposer, k.Name)
		if time.Now().After(deadline) {
			return nil, exit.With(exit.Quorum, errors.New("timed out "+waiting))
		}
		if first {
			fmt.Fprintln(cli.Notes(c), waiting)
		}
		select {
		case <-c.Context().Done():
			return nil, exit.With(exit.Interrupted, errors.New("interrupted; nothing was approved"))
		case <-time.After(pollInterval):
		}
	}
}

// takeStep proposes or approves if the plan says so.
func takeStep(c *cobra.Command, dir string, k admin.NewKeyset, plan *admin.Plan) (info *admin.KeysetInfo, changed bool, err error) {
	switch plan.Step {
	case admin.StepNone, admin.StepAwaitMembers:
		return plan.Keyset, false, nil
	case admin.StepPropose:
		info, err = admin.CreateKeyset(c.Context(), dir, k)
	case admin.StepApprove:
		info, err = admin.Approve(c.Context(), dir, admin.Approval{Keyset: k.Name, From: plan.Keyset.Proposer, Proposal: plan.Keyset.Proposal})
	default:
		return nil, false, fmt.Errorf("the node asks for the unknown step %q; use the program of its version", plan.Step)
	}
	if err != nil {
		info, err = takenMeanwhile(c.Context(), dir, k, err)
		return info, false, err
	}
	if plan.Step == admin.StepApprove {
		printApproved(c, info)
	}
	return info, true, nil
}

// takenMeanwhile excuses a refused step if auto_accept or a second command has just taken it.
func takenMeanwhile(ctx context.Context, dir string, k admin.NewKeyset, failure error) (*admin.KeysetInfo, error) {
	var refusal *admin.Error
	if !errors.As(failure, &refusal) {
		return nil, failure
	}
	plan, err := admin.PlanKeyset(ctx, dir, k)
	if err != nil {
		return nil, err
	}
	if plan.Step != admin.StepAwaitMembers && plan.Step != admin.StepNone {
		return nil, failure
	}
	return plan.Keyset, nil
}
