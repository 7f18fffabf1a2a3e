package operator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/admin"
)

// A Creation is one operator's part in making sure that a keyset with given terms exists.
type Creation struct {
	Dir      string
	Keyset   admin.NewKeyset
	Deadline time.Time // for another member's proposal

	// OnWait is called with each new reason while another member has yet to propose.
	OnWait func(reason string)
}

// Created is the result of a Creation.
type Created struct {
	Keyset  *admin.KeysetInfo
	Step    admin.Step // what was due; unless it is admin.StepNone, the members may not have finished
	Changed bool       // this run has proposed or approved
}

// Run waits until it is this node's turn, and then proposes or approves the keyset if necessary.
func (c *Creation) Run(ctx context.Context) (Created, error) {
	plan, err := c.awaitProposal(ctx)
	if err != nil {
		return Created{}, err
	}
	var info *admin.KeysetInfo
	switch plan.Step {
	case admin.StepNone, admin.StepAwaitMembers:
		return Created{Keyset: plan.Keyset, Step: plan.Step}, nil
	case admin.StepPropose:
		info, err = admin.CreateKeyset(ctx, c.Dir, c.Keyset)
	case admin.StepApprove:
		info, err = admin.Approve(ctx, c.Dir, admin.Approval{Keyset: c.Keyset.Name, From: plan.Keyset.Proposer, Proposal: plan.Keyset.Proposal})
	default:
		return Created{}, fmt.Errorf("the node asks for the unknown step %q; use the program of its version", plan.Step)
	}
	if err != nil {
		info, err = takenMeanwhile(err, func() (*admin.Plan, error) { return admin.PlanKeyset(ctx, c.Dir, c.Keyset) })
		return Created{Keyset: info, Step: plan.Step}, err
	}
	return Created{Keyset: info, Step: plan.Step, Changed: true}, nil
}

// awaitProposal returns the node's plan once that is not to wait for another member's proposal.
func (c *Creation) awaitProposal(ctx context.Context) (plan *admin.Plan, err error) {
	announced, status := "", NewStatusCache(c.Dir)
	err = Poll(ctx, PollInterval, func() (done bool, err error) {
		plan, err = admin.PlanKeyset(ctx, c.Dir, c.Keyset)
		if err != nil || plan.Step != admin.StepAwaitProposal {
			return true, err
		}
		waiting := fmt.Sprintf("waiting for %s to propose keyset %s; %s", plan.Proposer, c.Keyset.Name, whyNotProposed(ctx, status, plan.Proposer))
		if time.Now().After(c.Deadline) {
			return false, exit.With(exit.Quorum, errors.New("timed out "+waiting))
		}
		if waiting != announced {
			announced = waiting
			c.OnWait(waiting)
		}
		return false, nil
	})
	if errors.Is(err, ErrInterrupted) {
		return nil, fmt.Errorf("%w; nothing was approved", err)
	}
	return plan, err
}

func whyNotProposed(ctx context.Context, status *StatusCache, proposer string) string {
	if s, err := status.get(ctx, ""); err == nil && whyAway(s, proposer) != "" {
		return proposer + " " + whyAway(s, proposer)
	}
	return "its operator must run the same command"
}

// takenMeanwhile excuses a refused step if auto_accept or a second command has just taken it.
func takenMeanwhile(failure error, replan func() (*admin.Plan, error)) (*admin.KeysetInfo, error) {
	var refusal *admin.Error
	if !errors.As(failure, &refusal) {
		return nil, failure
	}
	plan, err := replan()
	if err != nil {
		return nil, err
	}
	if plan.Step != admin.StepAwaitMembers && plan.Step != admin.StepNone {
		return nil, failure
	}
	return plan.Keyset, nil
}
