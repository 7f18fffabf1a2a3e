package policy

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tae/tae/internal/cluster/config"
)

// Terms describe one client's access for the audit log. They map each key, policy entry, right
// and limit to its state. Nodes store the texts, so a new wording would be logged as a change.
type Terms map[string]string

// Terms returns the terms of every client that has a key. They do not depend on the time.
func (r *Rules) Terms() map[string]Terms {
	all := map[string]Terms{}
	for client := range r.Cluster.Clients {
		t := Terms{}
		t.addKeys(r.Cluster.ActiveKeys(client), "active")
		t.addKeys(r.Cluster.ClientKeys[client].Retired, "retired")
		for keyset, rights := range r.Policy.Clients[client] {
			t.addEntry(keyset, rights)
		}
		for _, g := range r.Policy.ObjectGrants(client) {
			t.addRight(g.Keyset, g.Right(), g.Expires)
		}
		all[client] = t
	}
	return all
}

func (t Terms) addKeys(keys []config.PublicKey, state string) {
	for _, key := range keys {
		t[fmt.Sprintf("key %v (fingerprint %s)", key, key.Fingerprint())] = state
	}
}

func (t Terms) addEntry(keyset string, rights config.PolicyRights) {
	t["entry "+keyset] = "listed" // even an empty one overrides a pattern
	for _, right := range rights.List() {
		t.addRight(keyset, right, rights.Expires[string(right)])
	}
	for op, l := range limitsByOperation(rights) {
		t["limit "+keyset+"="+op] = describeLimit(l)
	}
}

// limitsByOperation returns the limits that are set.
func limitsByOperation(rights config.PolicyRights) map[string]config.Limit {
	limits := limitsOf(rights)
	byOp := map[string]config.Limit{"encrypt": limits.Encrypt, "decrypt": limits.Decrypt, "rotate": limits.Rotate, "compute": limits.Compute}
	maps.DeleteFunc(byOp, func(_ string, l config.Limit) bool { return l == config.Limit{} })
	return byOp
}

func describeLimit(l config.Limit) string {
	return fmt.Sprintf("per_second %d, burst %d, per_day %d", l.PerSecond, l.Burst, l.PerDay)
}

func (t Terms) addRight(keyset string, right config.Right, expires config.Time) {
	state := "granted"
	if expires != 0 {
		state += " until " + expires.String()
	}
	t[fmt.Sprintf("right %s=%s", keyset, right)] = state
}

// ChangesSince returns each term that differs from before, with its new state, sorted.
func (t Terms) ChangesSince(before Terms) (changes []string) {
	for term, state := range t {
		if before[term] != state {
			changes = append(changes, term+" "+state)
		}
	}
	for term := range before {
		if _, kept := t[term]; !kept {
			changes = append(changes, term+" removed")
		}
	}
	slices.Sort(changes)
	return changes
}
