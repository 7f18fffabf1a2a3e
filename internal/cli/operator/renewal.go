package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/base/pace"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

const (
	renewalPoll = 250 * time.Millisecond
	// maxProposals bounds the proposals for one keyset, with those approved of others than Proposer. The
	// first may collide with an attempt that the former member left behind, but one that members keep
	// aborting must not use up the numbers.
	maxProposals = 3
)

// An Outcome is the state of one keyset after a step, or the step's error.
type Outcome struct {
	Name string
	Info *admin.KeysetInfo
	Err  error
}

// A Renewal is one operator's part in giving keysets an epoch that a former member never had.
type Renewal struct {
	Dir      string
	Exposure *admin.Exposure // of the former member, with the keysets to renew
	Proposer string          // the member that proposes unless another has
	Timeout  time.Duration   // for the other operators

	// OnWait is called after each step, with the reasons for waiting that have changed, and the
	// number of keysets that need no more.
	OnWait func(changes []bulk.Note, done int)

	// Deleted is set by Run. It has the keysets that got no new epoch, since t other members have deleted them.
	Deleted map[string]admin.KeysetInfo

	proposed map[string]int    // by keyset
	failed   map[string]error  // by keyset, so that nothing is repeated while others are awaited
	waiting  map[string]string // by keyset, the reason that was reported last
	said     map[string]bool   // with many keysets, the reasons that earlier steps have reported
}

// Run approves next epochs, or proposes them, until none is needed. It returns an outcome for each
// keyset that is not in Deleted, unless the wait itself fails.
func (r *Renewal) Run(ctx context.Context) (outcomes []Outcome, err error) {
	r.proposed = map[string]int{}
	r.failed = map[string]error{}
	r.waiting = map[string]string{}
	r.said = map[string]bool{}
	for _, k := range r.Exposure.Keysets {
		if k.Stage != admin.StageNoNewEpoch {
			r.failed[k.Name] = CheckRenewed(r.Exposure.Node, k)
		}
	}
	wait, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	var waiting []string
	err = Poll(wait, max(renewalPoll, pace.Pause(len(r.Exposure.Keysets))), func() (done bool, err error) {
		outcomes, waiting, err = r.step(ctx) // runs to its end, so that the error can say what is missing
		return len(waiting) == 0, err
	})
	switch {
	case errors.Is(err, ErrInterrupted):
		return nil, exit.With(exit.Interrupted, ctx.Err())
	case errors.Is(err, ErrTimedOut):
		return nil, exit.With(exit.Quorum, fmt.Errorf("%s still has the active epoch of %s; run the command again", r.Exposure.Node, admin.Abridge(waiting, ", ")))
	}
	return outcomes, err
}

// step returns the outcomes of the keysets that need no more, and the names of the others.
func (r *Renewal) step(ctx context.Context) (outcomes []Outcome, waiting []string, err error) {
	status, err := admin.Status(ctx, r.Dir)
	if err != nil {
		return nil, nil, err
	}
	entries := admin.ByKeyset(status.Keysets)
	var selected []admin.KeysetInfo
	for _, k := range r.Exposure.Keysets {
		selected = append(selected, entries[k.ID]...)
	}
	if r.Deleted, err = AskMissedDeletions(ctx, r.Dir, selected); err != nil {
		return nil, nil, err
	}
	var changes []bulk.Note
	for _, k := range r.Exposure.Keysets {
		if _, ok := r.Deleted[k.Name]; ok {
			continue
		}
		if err := r.failed[k.Name]; err != nil {
			outcomes = append(outcomes, Outcome{Name: k.Name, Err: err})
			continue
		}
		if info := renewed(k, entries[k.ID]); info != nil {
			outcomes = append(outcomes, Outcome{Name: k.Name, Info: info})
			continue
		}
		reason, err := r.advance(ctx, status, k, entries[k.ID])
		if err != nil {
			r.failed[k.Name] = err
			reason = err.Error()
		}
		waiting = append(waiting, k.Name)
		if r.waiting[k.Name] != reason && !r.said[reason] {
			r.waiting[k.Name] = reason
			changes = append(changes, bulk.Note{Keyset: k.Name, Text: k.Name + ": " + reason})
		}
	}
	// Many keysets reach each phase a few at a time, and would get a line each.
	if len(r.Exposure.Keysets) > bulk.Many {
		for _, reason := range r.waiting {
			r.said[reason] = true
		}
	}
	r.OnWait(changes, len(r.Exposure.Keysets)-len(waiting))
	return outcomes, waiting, nil
}

// renewed returns the entry which shows that a keyset needs no new epoch, or nil.
func renewed(k admin.KeysetExposure, entries []admin.KeysetInfo) *admin.KeysetInfo {
	for i, o := range entries {
		newEpoch := o.Kind == keystate.Active && o.Epoch > k.LastEpoch
		if o.Deleted || newEpoch {
			return &entries[i]
		}
	}
	return nil
}

// advance does what is due for one keyset at the node with this status, and says what it waits for.
func (r *Renewal) advance(ctx context.Context, status *admin.NodeStatus, k admin.KeysetExposure, entries []admin.KeysetInfo) (string, error) {
	action, err := r.decide(status, k, entries)
	switch {
	case err != nil:
		return "", err
	case action.approve != nil:
		if _, err := admin.Approve(ctx, r.Dir, action.approve.Approval); err != nil {
			return err.Error(), nil // auto_accept or a later proposal may have come first
		}
		if action.approve.From != r.Proposer {
			r.proposed[k.Name]++
		}
		return "approved " + action.approve.Text, nil
	case action.propose:
		r.proposed[k.Name]++
		_, err := admin.RotateKeyset(ctx, r.Dir, k.Name)
		if err != nil && r.proposed[k.Name] < maxProposals {
			return "cannot propose yet", nil // a schedule may have come first, which the next status shows
		}
		return "proposed a new epoch", err
	}
	return action.waitFor, nil
}

// A renewalAction is what is due for one keyset. Exactly one field is set.
type renewalAction struct {
	approve *admin.Request
	propose bool
	waitFor string
}

// decide returns what is due for a keyset that is not yet renewed. entries are ascending.
// Any member's next epoch serves, such as that of a schedule, and Proposer cannot propose beside it.
func (r *Renewal) decide(status *admin.NodeStatus, k admin.KeysetExposure, entries []admin.KeysetInfo) (renewalAction, error) {
	var latest *admin.Request
	for _, o := range entries {
		switch {
		case o.Kind == keystate.Active && !slices.Contains(o.Members, r.Proposer):
			return renewalAction{}, fmt.Errorf("%w: --from %.64s is not a member", admin.ErrUsage, r.Proposer)
		case o.Epoch <= k.LastEpoch, o.Kind.Aborted():
		case o.Kind != keystate.Proposed:
			return renewalAction{waitFor: renewalProgress(status, &o)}, nil
		case o.NewEra, o.ChangesHolders:
		case o.Proposer == r.Proposer, r.proposed[k.Name] < maxProposals:
			latest = &admin.Requests(o)[0]
		}
	}
	switch {
	case latest != nil:
		return renewalAction{approve: latest}, nil
	case status.Node != r.Proposer:
		return renewalAction{waitFor: "waiting for the proposal of " + r.Proposer + ", whose operator runs this command too"}, nil
	case r.proposed[k.Name] == maxProposals:
		return renewalAction{}, errors.New("the members have aborted its new epoch repeatedly; see `tae-node keyset list`")
	}
	return renewalAction{propose: true}, nil
}

// renewalProgress says for whom a new epoch waits, and why.
func renewalProgress(status *admin.NodeStatus, k *admin.KeysetInfo) string {
	text := fmt.Sprintf("epoch %d is %s", k.Epoch, WithMissing(k))
	for _, member := range k.Missing {
		if why := whyAway(status, member); why != "" {
			return text + "; " + member + " " + why
		}
	}
	if k.Kind == keystate.AwaitCommits {
		return text + "; each operator runs this command too"
	}
	return text
}

// CheckRenewed returns why a keyset's active epoch may be known to the node, or nil.
func CheckRenewed(node string, k admin.KeysetExposure) error {
	if k.Stage != admin.StageMember && k.Stage != admin.StageNoNewEpoch && k.LastEpoch > 0 {
		return nil
	}
	text := fmt.Sprintf("%s: %s; see `tae-node cluster exposure %[1]s`", node, StageText(k))
	if k.Step == admin.StepAskElsewhere {
		text += " on another member; if that does not list the keyset, it needs no step"
	}
	return &admin.Error{Kind: admin.ErrUsage, Text: text}
}

// StageText explains the stage of a keyset.
func StageText(k admin.KeysetExposure) string {
	switch k.Stage {
	case admin.StageMember:
		return "it is still a member"
	case admin.StageNoNewEpoch:
		return "it had the active epoch"
	case admin.StageHeld:
		return "one is still on " + strings.Join(k.Holders, ", ")
	case admin.StageArchived:
		return "only the backup directories of " + strings.Join(k.Archives, ", ") + " have one"
	case admin.StageNone:
		return "no member has one"
	}
	if len(k.Silent) > 0 {
		return "no report from " + strings.Join(k.Silent, ", ")
	}
	return "this node has not recorded every change of members"
}
