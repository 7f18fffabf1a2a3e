package keysets

import (
	"fmt"
	"maps"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/creation"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/protocol"
)

// This file lets clients have keysets created (docs/spec/tenants.md). A client's request takes the
// place of the operator's approval, but only for the terms of this node's own policy.

const (
	// consentAge is how long a client's request lets this node join an attempt.
	consentAge = 10 * time.Minute
	// unfinishedPause is how long a client should wait while maxJoined creations are under way.
	unfinishedPause = 250 * time.Millisecond
)

// consents has, by keyset name, the end of each consent that has not been used. A restart forgets
// them, and the client then asks again. Manager.mu guards it.
type consents map[string]time.Time

func (c consents) has(name string) bool { return time.Now().Before(c[name]) }

func (c consents) dropExpired() {
	maps.DeleteFunc(c, func(name string, _ time.Time) bool { return !c.has(name) })
}

// Request takes one step towards a keyset for a client, whose right the caller has checked. It
// returns this node's terms. Both steps may be repeated, and succeed if the keyset exists.
func (m *Manager) Request(step creation.Step, name string) (creation.Terms, *protocol.Refusal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	rules := m.cfg.Policy()
	if rules.KeysetPattern(name) == "" {
		return creation.Terms{}, refuse(protocol.CodeDenied, "policy.yaml has no terms for %s under `keysets`", name)
	}
	if m.table.checkNotDeleted(name) != nil {
		return creation.Terms{}, refuse(creation.CodeDeleted, "keyset %s was deleted, and its name cannot be used again", name)
	}
	terms, err := m.policyTerms(rules, name)
	if err != nil {
		return creation.Terms{}, refuse(protocol.CodeDenied, "keysets.%s in policy.yaml: %s", rules.KeysetPattern(name), reasonOf(err))
	}
	if m.table.served(name) != nil || m.table.isCreating(name) {
		return creation.TermsOf(terms), nil
	}
	p := &proposal{terms: terms}
	if err := m.table.mayJoin(p, m.cfg.AllowOne); err != nil {
		return creation.Terms{}, refuse(protocol.CodeNotServing, "%s", reasonOf(err))
	}
	if m.table.pause.covers(terms) {
		return creation.Terms{}, refuse(protocol.CodeNotServing, "a node is being replaced")
	}
	if step == creation.Consent {
		return creation.TermsOf(terms), m.consent(rules, name)
	}
	return creation.TermsOf(terms), m.proposeRequested(p)
}

// consent writes nothing, so a first round that fails elsewhere leaves no trace. Callers hold mu.
func (m *Manager) consent(rules *config.Policy, name string) *protocol.Refusal {
	if m.consents.has(name) { // not extended, or a client could keep it for ever
		return nil
	}
	pattern := rules.KeysetPattern(name)
	if refusal := policy.CheckQuota(pattern, rules.Keysets[pattern], m.quotaUse(rules)[pattern], m.cfg.Wall()); refusal != nil {
		return refusal
	}
	m.consents[name] = time.Now().Add(consentAge)
	return nil
}

// proposeRequested differs from proposeWith in that no other member's pending proposal blocks the
// name. Callers hold mu.
func (m *Manager) proposeRequested(p *proposal) *protocol.Refusal {
	switch {
	case firstMember(m.roster, p.terms) != m.roster.Self:
		return refuse(protocol.CodeNotServing, "only the first member proposes")
	case !m.consents.has(p.terms.Name):
		return refuse(protocol.CodeNotServing, "this node has not consented to keyset %s, or has restarted since", p.terms.Name)
	case m.table.joined(m.roster.OwnKey()) >= maxJoined:
		refusal := refuse(protocol.CodeBusy, "%d new keysets are unfinished; `tae-node keyset list --pending` on this node says for whom they wait", maxJoined)
		refusal.RetryAfter = uint32(unfinishedPause.Milliseconds())
		return refusal
	}
	err := m.sign(p)
	if err == nil {
		err = m.accept(p)
	}
	if err != nil {
		return refuse(protocol.CodeNotServing, "%v", err)
	}
	return nil
}

// whyNotRequested says why a proposal under a pattern of the policy is not the one that this node has
// consented to, or returns "". Callers hold mu.
func (m *Manager) whyNotRequested(rules *config.Policy, p *proposal) string {
	name := p.terms.Name
	want, err := m.policyTerms(rules, name)
	switch {
	case err != nil || len(compareTerms(m.roster, p.terms, want)) > 0:
		return fmt.Sprintf("its terms are not those of keysets.%s in policy.yaml", rules.KeysetPattern(name))
	case !m.consents.has(name) || m.roster.PlaceOf(offerOf(p).sender) != firstMember(m.roster, want):
		return fmt.Sprintf("under %s, a node joins only at a client's request, and has none for this proposal", rules.KeysetPattern(name))
	}
	return ""
}

// policyTerms returns the terms that the policy gives a new keyset, with all nodes as members.
func (m *Manager) policyTerms(rules *config.Policy, name string) (*protocol.Terms, error) {
	t := rules.Keysets[rules.KeysetPattern(name)].Complete()
	suite, err := protocol.ParseSuite(t.Suite)
	if err != nil {
		return nil, err
	}
	return m.termsOf(admin.NewKeyset{Name: name, Suite: suite, Threshold: t.Threshold, Modes: t.Modes, Layers: t.Layers})
}

// QuotaUse returns how much of each quota of a policy is used, by pattern.
func (m *Manager) QuotaUse(rules *config.Policy) map[string]policy.QuotaUse {
	return locked(&m.mu, func() map[string]policy.QuotaUse { return m.quotaUse(rules) })
}

// quotaUse goes by the index, so that a restart resets no count. Callers hold mu.
func (m *Manager) quotaUse(rules *config.Policy) map[string]policy.QuotaUse {
	uses := map[string]policy.QuotaUse{}
	count := func(name string, more policy.QuotaUse) {
		pattern := rules.KeysetPattern(name)
		use := uses[pattern]
		uses[pattern] = policy.QuotaUse{Total: use.Total + more.Total, Today: use.Today + more.Today, Consents: use.Consents + more.Consents}
	}
	midnight := policy.StartOfDay(m.cfg.Wall()).Unix()
	counted := make(map[protocol.KeysetID]bool, len(m.table.index))
	for id, entry := range m.table.index {
		if !counted[id.Keyset] {
			counted[id.Keyset] = true
			count(entry.Name, policy.QuotaUse{Total: 1})
		}
		// A new member dates all its files to the day on which it joins, but none is of a first attempt.
		if id.Epoch == 1 && id.Attempt == 1 && entry.Since >= midnight {
			count(entry.Name, policy.QuotaUse{Today: 1})
		}
	}
	for name, id := range m.table.tombstones.Names() {
		if !counted[id] {
			count(name, policy.QuotaUse{Total: 1})
		}
	}
	m.consents.dropExpired()
	for name := range m.consents {
		count(name, policy.QuotaUse{Consents: 1})
	}
	delete(uses, "")
	return uses
}

// isCreating reports whether this node takes part in the first key generation of a keyset with this name.
func (tb *table) isCreating(name string) bool {
	for _, c := range tb.byName[name] {
		if c.unfinished() && !c.over() && isCreation(c.attempt.Terms()) {
			return true
		}
	}
	return false
}

func refuse(code protocol.Code, format string, args ...any) *protocol.Refusal {
	return &protocol.Refusal{Code: code, Text: fmt.Sprintf(format, args...)}
}
