package keysets

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/dkg"
	"github.com/tae/tae/protocol/keygen"
)

// This file is about helping another member that has lost its keys. A node gives the
// keys, or its part of them, only to the member that the newest certificate names at that
// index, and only after its own operator has agreed.

// AnswerCertificate returns the certificates of all live epochs of a keyset, without the
// epochs that the asking member has destroyed.
func (m *Manager) AnswerCertificate(from int, body []byte) []byte {
	name, err := peer.ReadCertificateRequest(body)
	if err != nil {
		return peer.Refusal(protocol.CodeMalformed, "%v", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var certs []*protocol.Certificate
	for _, v := range m.table.viewsNamed(name) {
		for _, a := range v.Attempts {
			shown := a == v.Newest || (a.Phase == keygen.Complete && !v.Left())
			if a.Terms.Name != name || !shown || a.DestroyedFor(m.roster.Position(a.Terms, from)) {
				continue
			}
			if _, superseded := v.Successor(a); !superseded {
				certs = append(certs, a.Cert)
			}
		}
	}
	// With many keys the certificates are long, so only the newest ones may fit.
	slices.SortFunc(certs, func(a, b *protocol.Certificate) int { return int(b.Epoch) - int(a.Epoch) })
	if len(certs) == 0 && m.table.unfinished(name) {
		return peer.Refusal(protocol.CodeNotServing, "keyset %s is still being generated, or this node has lost its file", name)
	}
	if len(certs) == 0 {
		return peer.Refusal(protocol.CodeUnknownKeyset, "no keyset named %s here", name)
	}
	return protocol.KeysetsAnswer(certs)
}

// HandleRepair answers one step of a repair.
func (m *Manager) HandleRepair(ctx context.Context, from int, body []byte) []byte {
	r, err := peer.ReadRepair(body)
	if err != nil {
		return peer.Refusal(protocol.CodeMalformed, "%v", err)
	}
	a, err := m.helper(from, r)
	if err != nil {
		return peer.Refusal(protocol.CodeDenied, "%v", err)
	}
	answer, err := m.helpWith(ctx, from, r, a)
	if err != nil {
		m.log.Warn("repair", zap.String("for", m.roster.MemberName(a.Terms(), r.Index)), zap.Error(err))
		return peer.Refusal(protocol.CodeNotServing, "%v", err)
	}
	defer answer.Wipe()
	return peer.OK(answer.Expose())
}

// helper returns the attempt that the repair is about, after checking that the member may
// ask for help.
func (m *Manager) helper(from int, r *peer.RepairRequest) (*keygen.Attempt, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var c *ceremony
	for _, other := range m.table.byKeyset[m.table.certified[r.Cert]] {
		if other.attempt.Phase() == keygen.Complete && other.certDigest() == r.Cert {
			c = other
		}
	}
	if c == nil {
		return nil, errors.New("the epoch is not live on this node")
	}
	t := c.attempt.Terms()
	v := m.table.view(t.Keyset)
	asker, self := m.roster.Position(t, from), m.roster.OwnIndex(t)
	switch {
	case t.Suite == protocol.SuiteTAE1 && (v.Lost() || !v.Epoch(v.Find(keygen.IDOf(t))).Live()):
		return nil, errors.New("the epoch is not served here")
	case v.Left():
		return nil, errors.New("this node has left the keyset")
	case m.startup.starts[c.attempt.Terms().Keyset] != nil:
		return nil, errors.New("this node is starting and does not know yet which epochs are destroyed")
	case c.state().DestroyedFor(r.Index):
		return nil, errors.New("the epoch is destroyed")
	case r.Index < 1 || r.Index > t.N || r.Index == self || asker == 0 || slices.ContainsFunc(r.Helpers, func(i int) bool { return i < 1 || i > t.N }):
		return nil, errors.New("this node cannot repair the requested member")
	case r.Step == peer.RepairPrivate && (!slices.Contains(r.Helpers, asker) || asker == self), r.Step != peer.RepairPrivate && asker != r.Index:
		return nil, errors.New("the requester does not participate in this step")
	}
	return c.attempt, m.donor.mayHelp(t, r.Index)
}

func (m *Manager) helpWith(ctx context.Context, from int, r *peer.RepairRequest, a *keygen.Attempt) (secret.Bytes, error) {
	if tae1 := a.Terms().Suite == protocol.SuiteTAE1; tae1 != (r.Step == peer.RepairKeys) {
		return secret.Bytes{}, peer.ErrMalformed
	}
	if r.Step == peer.RepairKeys {
		m.mu.Lock()
		defer m.mu.Unlock()
		shared := a.SharedKeys(r.Index)
		keys := make([]byte, 0, 32*len(shared)) // growing it would leave copies behind
		for _, k := range shared {
			keys = append(keys, k.Expose()...)
			k.Wipe()
		}
		return secret.New(keys), nil
	}
	m.mu.Lock()
	seed, err := m.donor.repairSeed(r, helpKey{a.Terms().Keyset, a.Terms().Members[r.Index-1]})
	m.mu.Unlock()
	if err != nil {
		return secret.Bytes{}, err
	}
	return m.helpWithSeed(ctx, from, r, a, seed)
}

// helpWithSeed answers a step of a TAE3 repair and wipes the seed. Seed or masks, together
// with the messages of the repair, reveal this node's share.
func (m *Manager) helpWithSeed(ctx context.Context, from int, r *peer.RepairRequest, a *keygen.Attempt, seed secret.Bytes) (secret.Bytes, error) {
	defer seed.Wipe()
	run := repairRun(a.Certificate(), r)
	public, private, err := run.Blind(m.roster.OwnIndex(a.Terms()), seed)
	if err != nil {
		return secret.Bytes{}, err
	}
	defer wipeAll(private)
	switch r.Step {
	case peer.RepairBlind:
		return secret.New(public), nil
	case peer.RepairPrivate:
		return secret.Copy(private[m.roster.Position(a.Terms(), from)].Expose()), nil
	}
	return m.repairTerm(ctx, r, a, run, seed)
}

func wipeAll(secrets map[int]secret.Bytes) {
	for _, s := range secrets {
		s.Wipe()
	}
}

// repairRun returns the parameters of a run for package dkg.
func repairRun(cert *protocol.Certificate, r *peer.RepairRequest) *dkg.Repair {
	return &dkg.Repair{Public: &dkg.Public{DDH: cert.KeyPoly, BLS: cert.SigPoly}, Index: r.Index, Helpers: r.Helpers, Session: r.Session()}
}

// repairTerm gets the blindings that the other helpers have made for this node, and
// computes its masked term.
func (m *Manager) repairTerm(ctx context.Context, r *peer.RepairRequest, a *keygen.Attempt, run *dkg.Repair, seed secret.Bytes) (secret.Bytes, error) {
	t := m.transport.Load()
	if t == nil {
		return secret.Bytes{}, errors.New("this node is starting")
	}
	public, private := map[int][]byte{}, map[int]secret.Bytes{}
	defer wipeAll(private)
	self := m.roster.OwnIndex(a.Terms())
	ask := *r
	ask.Step, ask.Blinds = peer.RepairPrivate, nil
	for i, h := range r.Helpers {
		public[h] = r.Blinds[i]
		if h == self {
			continue
		}
		answer, err := peer.Ask(ctx, *t, m.roster.Place(a.Terms(), h), ask.Append())
		if err != nil {
			return secret.Bytes{}, fmt.Errorf("%s: %w", m.roster.MemberName(a.Terms(), h), err)
		}
		private[h] = secret.Copy(answer)
		clear(answer)
	}
	m.mu.Lock()
	keys := a.Keys()
	if len(keys) != 2 {
		m.mu.Unlock()
		return secret.Bytes{}, errors.New("the shares were replaced during the repair")
	}
	share, blsShare := secret.Copy(keys[0].Expose()), secret.Copy(keys[1].Expose())
	m.mu.Unlock()
	defer share.Wipe()
	defer blsShare.Wipe()
	return run.Sum(self, share, blsShare, seed, public, private)
}
