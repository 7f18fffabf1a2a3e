package keysets

import (
	"context"
	"slices"
	"sync"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// Probe asks the nodes at some places for their statuses. Until the next call, a keyset of which one of them
// has a later epoch is not leftover; see lifecycle.View.Deleters.
func (m *Manager) Probe(ctx context.Context, t peer.Transport, places []int) []peer.Report {
	reports := m.askStatuses(ctx, t, places)
	shown := map[protocol.KeysetID]uint16{}
	noteShown(shown, reports)

	m.mu.Lock()
	defer m.mu.Unlock()
	m.table.shown = shown
	return reports
}

// RecheckLeftovers looks for later epochs of the leftover keysets, before the operator gets advice on them. It
// asks nobody if there are none. Unlike Probe, it makes no keyset leftover, so ctx may end early.
func (m *Manager) RecheckLeftovers(ctx context.Context) {
	t := m.transport.Load()
	if t == nil || !m.hasLeftovers() {
		return
	}
	reports := m.askStatuses(ctx, *t, m.roster.Others())

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.table.shown == nil {
		m.table.shown = map[protocol.KeysetID]uint16{}
	}
	noteShown(m.table.shown, reports)
}

func (m *Manager) hasLeftovers() bool {
	return slices.ContainsFunc(m.Holdings(), func(h Holding) bool { return len(h.Deleters) >= h.Terms.T })
}

func (m *Manager) askStatuses(ctx context.Context, t peer.Transport, places []int) []peer.Report {
	reports := make([]peer.Report, len(places))
	var group sync.WaitGroup
	for i, place := range places {
		group.Go(func() { reports[i] = peer.Probe(ctx, t, place, m.roster.Name(place)) })
	}
	group.Wait()
	return reports
}

// noteShown raises each keyset's entry to the latest epoch that a report has in use.
func noteShown(shown map[protocol.KeysetID]uint16, reports []peer.Report) {
	for _, r := range reports {
		if r.Err != nil {
			continue
		}
		for _, k := range r.Status.Keysets {
			if keystate.Parse(k.State).InUse() {
				shown[k.ID] = max(shown[k.ID], k.Epoch)
			}
		}
	}
}

// confirmLeftovers asks the nodes that stay, since a replacement leaves out leftover keysets. A node that was
// just restored may not have heard of their later epochs yet.
func (m *Manager) confirmLeftovers(leavers [][32]byte) {
	t := m.transport.Load()
	if t == nil || !m.hasLeftovers() {
		return
	}
	leaves := func(place int) bool { return slices.Contains(leavers, [32]byte(m.roster.Node(place).Key)) }
	m.Probe(context.Background(), *t, slices.DeleteFunc(m.roster.Others(), leaves))
}
