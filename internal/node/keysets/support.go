package keysets

import (
	"context"
	"errors"
	"fmt"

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
			if err := m.checkSupport(ctx, member, "a reshare", "resharing of several live epochs", func(c *protocol.Capabilities) bool { return c.Joint }); err != nil {
				return err
			}
		}
		if layered3(p.terms) {
			// The proposal may wait for a member that is down: an older one refuses these terms itself.
			if err := m.checkSupport(ctx, member, "the keyset", "layered tae3 objects", func(c *protocol.Capabilities) bool { return c.Layered3 }); errors.Is(err, admin.ErrUsage) {
				return err
			}
		}
	}
	return nil
}

// checkSupport asks a member whether it has the feature that an action needs.
func (m *Manager) checkSupport(ctx context.Context, member int, action, feature string, has func(*protocol.Capabilities) bool) error {
	t := m.transport.Load()
	if t == nil {
		return errors.New("this node is starting")
	}
	ctx, cancel := context.WithTimeout(ctx, peer.ProbeTimeout)
	defer cancel()
	var can *protocol.Capabilities
	answer, err := (*t).Call(ctx, member, protocol.CapabilitiesRequest())
	if err == nil {
		can, err = protocol.ParseCapabilities(answer)
	}
	switch {
	case protocol.IsUnknownOperation(err), err == nil && !has(can):
		return fmt.Errorf("%w: %s runs a version without %s; upgrade every node and client first", admin.ErrUsage, m.roster.Name(member), feature)
	case err != nil:
		return fmt.Errorf("%s needs every member, and %s does not respond: %w", action, m.roster.Name(member), err)
	}
	return nil
}
