package keysets

import (
	"context"
	"errors"
	"sync"

	"github.com/tae/tae/internal/base/pace"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A regular show changes nothing if both members hold that certificate, and neither has a destroy
// statement of its epoch. That is the usual state, so members with many keysets first compare digests.

// settled reports whether the attempt is in that state here.
func (c *ceremony) settled() bool {
	return c.attempt.Phase() == keygen.Complete && len(c.attempt.DestroyedBy()) == 0
}

// showUnsettled sends a member its regular shows, except those that it confirms as settled. One that
// refuses the question gets all. One that is unreachable gets none until the next round.
func (m *Manager) showUnsettled(ctx context.Context, t peer.Transport, place int, shows []show) {
	var confirmed map[[32]byte]bool
	if len(shows) > pace.Few {
		var digests [][32]byte
		for _, s := range shows {
			if s.settled {
				digests = append(digests, s.digest)
			}
		}
		var err error
		var refusal *protocol.Refusal
		confirmed, err = peer.AskSettled(ctx, t, place, digests)
		responded := err == nil || errors.As(err, &refusal) || errors.Is(err, peer.ErrMalformed)
		if !responded {
			return
		}
	}
	var group sync.WaitGroup
	for _, s := range shows {
		if !s.settled || !confirmed[s.digest] {
			group.Go(func() { m.show(ctx, t, s) })
		}
	}
	group.Wait()
}

// AnswerSettled responds to peer.OpSettled, about the keysets that the asking node is a member of.
func (m *Manager) AnswerSettled(from int, body []byte) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	settled := make(map[[32]byte]bool, len(m.table.attempts))
	for _, c := range m.table.attempts {
		if c.settled() && m.roster.Position(c.attempt.Terms(), from) > 0 {
			settled[c.certDigest()] = true
		}
	}
	return peer.SettledAnswer(body, settled)
}
