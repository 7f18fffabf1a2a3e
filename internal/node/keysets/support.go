package keysets

import (
	"context"
	"errors"
	"fmt"

	"github.com/tae/tae/internal/cluster/capability"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

func layered3(t *protocol.Terms) bool {
	return t.Suite == protocol.SuiteTAE3 && t.Modes.Has(protocol.ModeLayered)
}

// checkMembersSupport names a member whose version cannot take part in a new keyset or a
// reshare. Callers do not hold mu.
func (m *Manager) checkMembersSupport(p *proposal) error {
	ctx := context.Background()
	for _, member := range m.roster.Peers(p.terms) {
		if p.joint != nil {
			if err := m.checkSupport(ctx, member, "a reshare", "resharing of several live epochs", capability.Joint); err != nil {
				return err
			}
		}
		if layered3(p.terms) {
			// The proposal may wait for a member that is down: an older one refuses these terms itself.
			if err := m.checkSupport(ctx, member, "the keyset", "layered tae3 objects", capability.Layered3); errors.Is(err, admin.ErrUsage) {
				return err
			}
		}
	}
	return nil
}

// checkSupport asks a member whether it has the feature that an action needs.
func (m *Manager) checkSupport(ctx context.Context, member int, action, featureName string, feature capability.Feature) error {
	t := m.transport.Load()
	if t == nil {
		return errors.New("this node is starting")
	}
	ctx, cancel := context.WithTimeout(ctx, peer.ProbeTimeout)
	defer cancel()
	node, err := capability.Ask(ctx, *t, member)
	if err != nil {
		return fmt.Errorf("%s needs every member, and %s does not respond: %w", action, m.roster.Name(member), err)
	}
	if !node.Supports(feature) {
		return fmt.Errorf("%w: %s runs a version without %s; upgrade every node and client first", admin.ErrUsage, m.roster.Name(member), featureName)
	}
	return nil
}
