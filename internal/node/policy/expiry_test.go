package policy

import (
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/protocol"
)

// A right ends at its second, takes no other with it, and does not fall back on the wildcard.
func TestRightsExpire(t *testing.T) {
	const end = 1e9
	temporary, permanent := config.Hash{1}.String(), config.Hash{2}.String()
	rights := config.PolicyRights{Encrypt: true}.With("decrypt", end).With(config.Right("run:"+temporary), end).With(config.Right("run:"+permanent), 0)
	rules := NewRules(&config.Cluster{Clients: map[string]config.PublicKey{"app": {1}}},
		&config.Policy{Clients: map[string]map[string]config.PolicyRights{"app": {"orders": rights, config.AnyKeyset: {Decrypt: true}}}})
	digest := Digest(rules.Policy)
	var now time.Time
	gate := NewGate(rules, func() time.Time { return now })
	for _, now = range []time.Time{time.Unix(end, -1), time.Unix(end, 0)} {
		early := now.Unix() < end
		for _, c := range []struct {
			rule     *Rule
			resource string
			want     bool
		}{{Encrypt, "", true}, {Decrypt, "", early}, {Open, "", early}, {ComputeRun, temporary, early}, {ComputeRun, permanent, true}} {
			if refusal := gate.Decide(protocol.Caller{Key: protocol.ClientKey{1}}, "orders", c.resource, c.rule, 1); (refusal == nil) != c.want {
				t.Errorf("%s %s at %v: %v", c.rule.Name, c.resource, now, refusal)
			}
		}
	}
	if Digest(rules.Policy) != digest {
		t.Error("deciding changed the policy")
	}
}
