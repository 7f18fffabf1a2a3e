package keysets

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/ledger"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// A node that starts does not know what happened while it was down. For example, epochs
// whose keys it holds may have been destroyed. So it asks the other members before it
// serves (docs/spec.md section 11.3).
//
//   - A node that starts from its own directory waits a few seconds for their answers.
//   - A node that was restored from a backup or started from a copy waits until enough
//     members agree with it. Somebody who has stolen keys of a destroyed epoch may want
//     it to serve that epoch again.

const (
	// startWait bounds how long a node that starts from its own directory waits for
	// answers. So it serves within 5 s of its start even if other nodes are down.
	startWait = 3 * time.Second
	// startPause is the time between two rounds of questions.
	startPause = time.Second
)

// askBeforeServing asks the other members until all keysets are served.
func (m *Manager) askBeforeServing(ctx context.Context, t peer.Transport) {
	for {
		var group sync.WaitGroup
		for _, q := range locked(&m.mu, m.startup.startQuestions) {
			group.Go(func() { m.askStart(ctx, t, q) })
		}
		// A member that does not answer must not delay the answers of the others.
		done := make(chan struct{})
		go func() { group.Wait(); close(done) }()
		select {
		case <-ctx.Done():
		case <-time.After(startPause):
		case <-done:
		}
		if m.decideStarts() == 0 || ctx.Err() != nil {
			<-done
			return
		}
		ctxio.Sleep(ctx, startPause)
	}
}

// askStart shows a member the certificates that are complete here, takes over newer ones,
// and asks whether it agrees.
func (m *Manager) askStart(ctx context.Context, t peer.Transport, q startQuestion) {
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.startup.questionEnded(q)
	}()
	for _, s := range q.shows {
		m.show(ctx, t, s)
	}
	body, err := peer.Ask(ctx, t, q.peer, peer.StartRequest(q.keyset))
	if err != nil {
		return
	}
	a, err := peer.ReadStartAnswer(body)
	if err != nil {
		m.log.Warn("invalid response to the startup query", zap.String("member", m.roster.Name(q.peer)), zap.Error(err))
		return
	}
	// A backup has old counts. So a member's agreement counts only when it has reported its own.
	if q.counts != nil && a.Known {
		err := q.counts.Fetch(ctx, t, q.peer)
		if errors.Is(err, ledger.ErrTooManyCounts) {
			m.log.Warn("decryption counts ignored", zap.String("member", m.roster.Name(q.peer)), zap.Error(err))
		} else if err != nil {
			m.log.Warn("cannot merge decryption counts; retrying", zap.String("member", m.roster.Name(q.peer)), zap.Error(err))
			return
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.startup.noteAnswer(q, a)
}

// AnswerStart answers a member that starts with what this node knows about the keyset.
func (m *Manager) AnswerStart(from int, body []byte) []byte {
	if len(body) != 16 {
		return peer.Refusal(protocol.CodeMalformed, "malformed startup query")
	}
	keyset := protocol.KeysetID(body)
	if !m.sharesKeyset(keyset, from) {
		return peer.OK((&peer.StartAnswer{}).Append(nil))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	newest := m.table.newest(keyset)
	if newest == nil {
		return peer.OK((&peer.StartAnswer{}).Append(nil))
	}
	return peer.OK((&peer.StartAnswer{Known: true, Confirmed: !m.startup.unconfirmed(keyset) && !m.table.view(keyset).Lost(), Cert: newest.attempt.Certificate().Digest(), Destroyed: m.table.view(keyset).DestroyedEpochs()}).Append(nil))
}

// decideStarts serves the keysets that may be served now. It returns how many still wait.
func (m *Manager) decideStarts() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.startup.releaseAgreed() {
		m.markStarted()
		m.rebuild()
		m.poke()
	}
	return len(m.startup.starts)
}

// markStarted precedes the serving of keysets that do not wait any more. Callers hold mu.
func (m *Manager) markStarted() {
	if err := m.startup.markOwn(); err != nil {
		m.log.Error("cannot write the directory marker; the next start will wait for other members again", zap.Error(err))
	}
}

// Serve makes this node serve a keyset although too few other members have agreed. The
// operator confirms by it that the node has the newest state.
func (m *Manager) Serve(name string) (admin.KeysetInfo, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, c := range m.table.byName[name] {
		if m.startup.starts[id.Keyset] == nil || c != m.table.newest(id.Keyset) {
			continue
		}
		m.startup.release(id.Keyset)
		m.log.Warn("serving by operator override, without confirmation from other members", zap.String("keyset", name))
		m.markStarted()
		m.rebuildKeyset(id.Keyset)
		m.pokeKeyset(id.Keyset)
		return m.info(id), nil
	}
	if m.table.served(name) == nil {
		return admin.KeysetInfo{}, fmt.Errorf("%w: %s", admin.ErrUnknownKeyset, name)
	}
	return admin.KeysetInfo{}, fmt.Errorf("%w: keyset %s is not waiting for confirmation", admin.ErrUsage, name)
}
