package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
)

// A schedule proposes an epoch when the active one is old enough. It goes by stored ages,
// so a restart neither delays a rotation nor repeats one.
type schedule struct {
	config.Rotation
	self    string
	look    func() []admin.NodeAnswer // asks the other nodes
	propose func(active admin.KeysetInfo, look func() []admin.NodeAnswer) error
	log     *zap.Logger
	logged  map[string]string // by keyset, the last reason for not rotating
}

func (d *process) rotateOnSchedule(ctx context.Context, cfg *config.Node, t *p2p.Host) {
	s := &schedule{Rotation: cfg.Rotation, self: cfg.Name, log: d.log, logged: map[string]string{}, propose: d.proposeEpoch}
	s.look = func() []admin.NodeAnswer {
		ctx, cancel := context.WithTimeout(ctx, peer.ProbeTimeout)
		defer cancel()
		return lookAll(ctx, t, d.control.Roster, d.control.Keysets.Blocked())
	}
	ticker := time.NewTicker(s.interval())
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			s.check(ctx, d.node.List())
		}
	}
}

// proposeEpoch waits for all members, because an attempt that lacks one stays open until an
// operator ends it.
func (d *process) proposeEpoch(active admin.KeysetInfo, look func() []admin.NodeAnswer) error {
	if err := d.control.Keysets.CheckUnpaused(active.Name); err != nil { // before the audit line
		return err
	}
	for _, answer := range look() {
		switch {
		case !slices.Contains(active.Members, answer.Name):
		case answer.Kind == admin.KindBlocked:
			return fmt.Errorf("%s is %s", answer.Name, answer.Error)
		case answer.Error != "":
			return fmt.Errorf("%s is unreachable", answer.Name)
		}
	}
	// The node finds out only every ten minutes that it will follow a deletion.
	if d.cfg.OrderApprovals > 0 && withdrawn(active, look()) {
		return errors.New("other members have disabled or deleted the keyset")
	}
	if err := d.control.RecordCommand("rotate", active.Name, 0, "scheduled"); err != nil {
		return err
	}
	return d.control.Keysets.RotateAfter(active.Name, active.Epoch)
}

// withdrawn reports whether t other members have disabled or deleted the keyset of an active epoch.
func withdrawn(active admin.KeysetInfo, others []admin.NodeAnswer) bool {
	var reports []serving.Report
	for _, n := range others {
		if !slices.Contains(active.Members, n.Name) {
			continue
		}
		var entries []serving.Entry
		for _, k := range n.Keysets {
			if k.ID == active.ID {
				epoch := serving.Epoch{Keyset: k.ID, Number: int(k.Epoch), Attempt: int(k.Attempt)}
				entries = append(entries, serving.Entry{Epoch: epoch, State: k.Kind, Text: k.State})
			}
		}
		report := serving.NewReport(n.Name, entries)
		report.Silent = n.Error != ""
		reports = append(reports, report)
	}
	return serving.Of(active.ServingEpoch(), reports).Withdrawn(active.T)
}

func (s *schedule) interval() time.Duration { return min(time.Duration(s.Period)/8, time.Minute) }

func (s *schedule) check(ctx context.Context, all []admin.KeysetInfo) {
	for _, name := range s.Keysets {
		if !slices.ContainsFunc(all, func(k admin.KeysetInfo) bool { return config.Covers(name, k.Name) }) {
			s.report(name, errors.New("rotation.keysets names it, but this node has no such keyset"))
		}
	}
	epochs := admin.ByKeyset(all)
	var answers []admin.NodeAnswer
	var asked time.Time
	look := func() []admin.NodeAnswer { // each response lists all keysets, but a member may fail during thousands
		if time.Since(asked) > peer.ProbeTimeout {
			answers = s.look()
			asked = time.Now()
		}
		return answers
	}
	for _, k := range all {
		if !s.due(k) || ctx.Err() != nil {
			continue
		}
		err := obstacle(k, epochs[k.ID])
		if err == nil {
			err = s.propose(k, look)
		}
		s.report(k.Name, err)
	}
}

// due staggers the members, so that one proposes even if all have the same schedule.
func (s *schedule) due(k admin.KeysetInfo) bool {
	delay := 2 * s.interval() * time.Duration(slices.Index(k.Members, s.self))
	return k.Kind == keystate.Active && !k.OutOfUse() && s.Applies(k.Name) &&
		time.Duration(k.AgeSeconds)*time.Second-delay >= time.Duration(s.Period)
}

// obstacle returns why the next epoch is a matter for the operators.
func obstacle(active admin.KeysetInfo, all []admin.KeysetInfo) error {
	if active.Epoch >= active.LastEpoch {
		return fmt.Errorf("epoch %d is the last of its era; only `tae-node keyset rotate %s --new-era` continues", active.Epoch, active.Name)
	}
	for _, k := range all {
		aborted := k.Kind.Aborted()
		switch {
		case k.ID != active.ID:
		case k.Epoch > active.Epoch && aborted:
			return fmt.Errorf("an attempt at epoch %d was aborted; `tae-node keyset rotate %s` continues", k.Epoch, k.Name)
		case k.Epoch > active.Epoch, k.Epoch == active.Epoch && k.Attempt > active.Attempt && !aborted:
			return fmt.Errorf("a proposal is pending; run `tae-node keyset accept %s` on the members that `tae-node keyset list` names, or `tae-node keyset abort %[1]s`", k.Name)
		}
	}
	return nil
}

func (s *schedule) report(keyset string, err error) {
	switch {
	case err == nil:
		delete(s.logged, keyset)
		s.log.Info("scheduled rotation proposed", zap.String("keyset", keyset))
	case s.logged[keyset] != err.Error():
		s.logged[keyset] = err.Error()
		s.log.Warn("scheduled rotation postponed", zap.String("keyset", keyset), zap.Error(err))
	}
}
