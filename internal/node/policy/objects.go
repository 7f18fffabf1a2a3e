package policy

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/protocol"
)

const never config.Time = math.MaxInt64

type holder struct{ client, keyset string }

// objectGrants are the ends of one client's grants under one keyset.
type objectGrants struct {
	ends map[protocol.Identity]config.Time
	last config.Time
}

func indexObjects(p *config.Policy) map[holder]objectGrants {
	index := map[holder]objectGrants{}
	for _, g := range p.AllObjectGrants() {
		held, end := index[holder{g.Client, g.Keyset}], cmp.Or(g.Expires, never)
		if held.ends == nil {
			held.ends = map[protocol.Identity]config.Time{}
		}
		held.ends[protocol.Identity(g.Object)], held.last = end, max(held.last, end)
		index[holder{g.Client, g.Keyset}] = held
	}
	return index
}

// HasObjects reports whether the caller holds an unexpired object grant under a keyset.
func (g *Gate) HasObjects(caller protocol.Caller, keyset string) bool {
	rules := g.rules.Load()
	held, ok := rules.objects[holder{rules.names[caller.Key], keyset}]
	return ok && caller.Node == 0 && !held.last.Reached(g.used.now())
}

// DecideObjects is Decide by the caller's object grants alone, for the rules Decrypt and Open.
// Every one of ids must be granted.
func (g *Gate) DecideObjects(caller protocol.Caller, keyset string, ids []protocol.Identity, rule *Rule, items int) *protocol.Refusal {
	rules, now := g.rules.Load(), g.used.now()
	name := rules.names[caller.Key]
	if caller.Node != 0 || len(ids) == 0 || rule != Decrypt && rule != Open {
		return &protocol.Refusal{Code: protocol.CodeDenied, Text: "no object grant allows this request"}
	}
	if refusal := g.checkThreshold(rules, keyset); refusal != nil {
		return refusal
	}
	ends := rules.objects[holder{name, keyset}].ends
	for _, id := range ids {
		switch end, ok := ends[id]; {
		case !ok:
			return &protocol.Refusal{Code: protocol.CodeDenied, Text: fmt.Sprintf("client %s has no grant for object %v under keyset %s", name, id, keyset)}
		case end.Reached(now):
			return &protocol.Refusal{Code: protocol.CodeDenied, Text: fmt.Sprintf("the grant of client %s for object %v under keyset %s has expired", name, id, keyset)}
		}
	}
	return g.used.take(limitKey{name, keyset, rule.Name}, limitsOf(config.RightsFor(rules.Policy.Clients[name], keyset)).Decrypt, items)
}

// ObjectChanges describes the object grants that new rules add, change or end early.
func ObjectChanges(before, after *Rules, now time.Time) (changes []string) {
	for _, g := range after.Policy.AllObjectGrants() {
		if end, _ := before.end(g); end != cmp.Or(g.Expires, never) {
			text := fmt.Sprintf("granted %s %s=%s", g.Client, g.Keyset, g.Right())
			if g.Expires != 0 {
				text += " until " + g.Expires.String()
			}
			changes = append(changes, text)
		}
	}
	for _, g := range before.Policy.AllObjectGrants() {
		if _, kept := after.end(g); !kept && !g.Expired(now) {
			changes = append(changes, fmt.Sprintf("revoked %s %s=%s", g.Client, g.Keyset, g.Right()))
		}
	}
	return changes
}

func (r *Rules) end(g config.ObjectGrant) (config.Time, bool) {
	end, ok := r.objects[holder{g.Client, g.Keyset}].ends[protocol.Identity(g.Object)]
	return end, ok
}
