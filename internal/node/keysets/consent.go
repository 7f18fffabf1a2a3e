package keysets

import (
	"fmt"
	"maps"
	"time"

	"go.uber.org/zap"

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

// Consents has the requests of clients for new keysets. A restart forgets them, and the client then
// asks again. Safe for concurrent use.
type Consents struct {
	m    *Manager
	ends map[string]time.Time // of each unused consent, by keyset name; m.mu guards it
}

// Consents returns the consents of this node.
func (m *Manager) Consents() *Consents { return m.consents }

// has reports whether this node may join an attempt at a keyset. Callers hold mu.
func (c *Consents) has(name string) bool { return time.Now().Before(c.ends[name]) }

// spend ends a consent, since it admits one attempt. Callers hold mu.
func (c *Consents) spend(name string) { delete(c.ends, name) }

// Request takes one step towards a keyset for a client, whose right the caller has checked. It
// returns this node's terms. Both steps may be repeated, and succeed if the keyset exists.
func (c *Consents) Request(step creation.Step, name string) (creation.Terms, *protocol.Refusal) {
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	rules := c.m.cfg.Policy()
	if rules.KeysetPattern(name) == "" {
		return creation.Terms{}, refuse(protocol.CodeDenied, "policy.yaml has no terms for %s under `keysets`", name)
	}
	if c.m.table.checkNotDeleted(name) != nil {
		return creation.Terms{}, refuse(creation.CodeDeleted, "keyset %s was deleted, and its name cannot be used again", name)
	}
	terms, err := c.policyTerms(rules, name)
	if err != nil {
		return creation.Terms{}, refuse(protocol.CodeDenied, "keysets.%s in policy.yaml: %s", rules.KeysetPattern(name), reasonOf(err))
	}
	if c.m.table.served(name) != nil || c.m.table.isCreating(name) {
		return creation.TermsOf(terms), nil
	}
	if err := c.m.checkMinimum(terms); err != nil {
		return creation.Terms{}, refuse(protocol.CodeDenied, "keysets.%s in policy.yaml: %s", rules.KeysetPattern(name), reasonOf(err))
	}
	p := &proposal{terms: terms}
	if err := c.m.table.mayJoin(p, c.m.cfg.AllowOne); err != nil {
		return creation.Terms{}, refuse(protocol.CodeNotServing, "%s", reasonOf(err))
	}
	if c.m.table.pause.covers(terms) {
		return creation.Terms{}, refuse(protocol.CodeNotServing, "a node is being replaced")
	}
	if step == creation.Propose {
		return creation.TermsOf(terms), c.proposeRequested(p)
	}
	if refusal := c.consent(rules, name); refusal != nil {
		return creation.Terms{}, refusal
	}
	c.rejectOtherTerms(name)
	return creation.TermsOf(terms), nil
}

// consent writes nothing, so a first round that fails elsewhere leaves no trace. Callers hold mu.
func (c *Consents) consent(rules *config.Policy, name string) *protocol.Refusal {
	if c.has(name) { // not extended, or a client could keep it for ever
		return nil
	}
	pattern := rules.KeysetPattern(name)
	if refusal := policy.CheckQuota(pattern, rules.Keysets[pattern], c.quotaUse(rules)[pattern], c.m.cfg.Wall()); refusal != nil {
		return refusal
	}
	c.ends[name] = time.Now().Add(consentAge)
	return nil
}

// proposeRequested differs from proposeWith in that no other member's pending proposal blocks the
// name. Callers hold mu.
func (c *Consents) proposeRequested(p *proposal) *protocol.Refusal {
	switch {
	case firstMember(c.m.roster, p.terms) != c.m.roster.Self:
		return refuse(protocol.CodeNotServing, "only the first member proposes")
	case !c.has(p.terms.Name):
		return refuse(protocol.CodeNotServing, "this node has not consented to keyset %s, or has restarted since", p.terms.Name)
	case c.m.table.joined(c.m.roster.OwnKey()) >= maxJoined:
		refusal := refuse(protocol.CodeBusy, "%d new keysets are unfinished; `tae-node keyset list --pending` on this node says for whom they wait", maxJoined)
		refusal.RetryAfter = uint32(unfinishedPause.Milliseconds())
		return refusal
	}
	err := c.m.sign(p)
	if err == nil {
		err = c.m.accept(p)
	}
	if err != nil {
		return refuse(protocol.CodeNotServing, "%v", err)
	}
	return nil
}

// whyNotRequested says why a proposal under a pattern of the policy is not the one that this node has
// consented to, or returns "". Callers hold mu.
func (c *Consents) whyNotRequested(rules *config.Policy, p *proposal) string {
	name := p.terms.Name
	want, err := c.policyTerms(rules, name)
	if err != nil || len(compareTerms(c.m.roster, p.terms, want)) > 0 {
		return fmt.Sprintf("its terms are not those of keysets.%s in policy.yaml", rules.KeysetPattern(name))
	}
	return c.whyNotCovered(rules, p, want)
}

// whyNotCovered says why no consent lets this node store a file for a proposal, or returns "". want has the
// terms of its policy. Callers hold mu.
func (c *Consents) whyNotCovered(rules *config.Policy, p *proposal, want *protocol.Terms) string {
	switch name := p.terms.Name; {
	case !c.has(name) || c.m.roster.PlaceOf(offerOf(p).sender) != firstMember(c.m.roster, want):
		return fmt.Sprintf("under %s, a node joins only at a client's request, and has none for this proposal", rules.KeysetPattern(name))
	case p.terms.Attempt != 1 || c.m.table.knows(p.terms.Keyset): // the quotas count IDs
		return "a client's request covers only the first attempt under a new ID"
	}
	return ""
}

// rejectOtherTerms spends the consent to a name on aborting a pending proposal with other terms than the
// policy's. A change of the nodes or the policy during a sign-up leaves such a proposal, and its proposer
// would keep the name taken until the operators act. Callers hold mu.
func (c *Consents) rejectOtherTerms(name string) {
	rules := c.m.cfg.Policy()
	if !c.has(name) || rules.KeysetPattern(name) == "" {
		return
	}
	want, err := c.policyTerms(rules, name)
	if err != nil {
		return
	}
	for _, p := range c.m.proposals.pending {
		if p.terms.Name != name || p.base != nil || c.whyNotCovered(rules, p, want) != "" || len(compareTerms(c.m.roster, p.terms, want)) == 0 {
			continue
		}
		c.m.log.Info("proposal rejected, since a client has requested the keyset on other terms", zap.String("keyset", name))
		if _, err := c.m.reject(p); err != nil {
			c.m.logOnce("cannot reject", p.statement.ID, err, zap.String("keyset", name))
		}
	}
}

// knows reports whether this node has a file of a keyset, or has recorded its deletion.
func (tb *table) knows(keyset protocol.KeysetID) bool {
	return len(tb.byKeyset[keyset]) > 0 || tb.tombstones.NameOf(keyset) != ""
}

// policyTerms returns the terms that the policy gives a new keyset, with all nodes as members.
func (c *Consents) policyTerms(rules *config.Policy, name string) (*protocol.Terms, error) {
	t := rules.Keysets[rules.KeysetPattern(name)].Complete()
	suite, err := protocol.ParseSuite(t.Suite)
	if err != nil {
		return nil, err
	}
	return c.m.termsOf(admin.NewKeyset{Name: name, Suite: suite, Threshold: t.Threshold, Modes: t.Modes, Layers: t.Layers})
}

// QuotaUse returns how much of each quota of a policy is used, by pattern.
func (c *Consents) QuotaUse(rules *config.Policy) map[string]policy.QuotaUse {
	return locked(&c.m.mu, func() map[string]policy.QuotaUse { return c.quotaUse(rules) })
}

// quotaUse goes by the index, so that a restart resets no count. Callers hold mu.
func (c *Consents) quotaUse(rules *config.Policy) map[string]policy.QuotaUse {
	uses := map[string]policy.QuotaUse{}
	count := func(name string, more policy.QuotaUse) {
		pattern := rules.KeysetPattern(name)
		use := uses[pattern]
		uses[pattern] = policy.QuotaUse{Total: use.Total + more.Total, Today: use.Today + more.Today, Consents: use.Consents + more.Consents}
	}
	midnight := policy.StartOfDay(c.m.cfg.Wall()).Unix()
	counted := make(map[protocol.KeysetID]bool, len(c.m.table.index))
	for id, entry := range c.m.table.index {
		if !counted[id.Keyset] {
			counted[id.Keyset] = true
			count(entry.Name, policy.QuotaUse{Total: 1})
		}
		// A new member dates all its files to the day on which it joins, but none is of a first attempt.
		if id.Epoch == 1 && id.Attempt == 1 && entry.Since >= midnight {
			count(entry.Name, policy.QuotaUse{Today: 1})
		}
	}
	for name, id := range c.m.table.tombstones.Names() {
		if !counted[id] {
			count(name, policy.QuotaUse{Total: 1})
		}
	}
	maps.DeleteFunc(c.ends, func(name string, _ time.Time) bool { return !c.has(name) })
	for name := range c.ends {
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
