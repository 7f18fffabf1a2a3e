package policy

import (
	"strconv"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/protocol"
)

func TestGate(t *testing.T) {
	cluster := &config.Cluster{Clients: map[string]config.PublicKey{"writer": {1}, "any": {2}, "unlisted": {3}}}
	policy := &config.Policy{Clients: map[string]map[string]config.PolicyRights{
		"writer": {"orders": {Encrypt: true}},
		"any":    {config.AnyKeyset: {Decrypt: true}, "orders": {}},
	}}
	gate := NewGate(NewRules(cluster, policy), time.Now).Decide
	for _, c := range []struct {
		key    byte
		node   int
		keyset string
		op     *Rule
		want   bool
	}{
		{1, 0, "orders", Encrypt, true},
		{1, 0, "orders", Decrypt, false},
		{1, 0, "orders", Rotate, false},
		{1, 0, "other", Encrypt, false},
		{1, 2, "orders", Encrypt, false}, // a member is no client
		{2, 0, "other", Decrypt, true},
		{2, 0, "orders", Decrypt, false}, // its own entry counts
		{3, 0, "orders", Encrypt, false},
		{9, 0, "orders", Encrypt, false},
		{1, 0, "orders", nil, false},
	} {
		refusal := gate(protocol.Caller{Key: protocol.ClientKey{c.key}, Node: c.node}, c.keyset, "", c.op, 1)
		if (refusal == nil) != c.want {
			t.Errorf("%+v: %v", c, refusal)
		}
		if refusal != nil && refusal.Code != protocol.CodeDenied {
			t.Errorf("%+v: code %v", c, refusal.Code)
		}
	}
}

// Another policy counts from the next request on, and what was used before stays counted.
func TestGateWithAnotherPolicy(t *testing.T) {
	cluster := &config.Cluster{Clients: map[string]config.PublicKey{"app": {1}}}
	rights := func(perDay, perSecond int) *config.Policy {
		limits := &config.PolicyLimits{Decrypt: config.Limit{PerDay: perDay, PerSecond: perSecond, Burst: perSecond}}
		return &config.Policy{Clients: map[string]map[string]config.PolicyRights{"app": {"orders": {Decrypt: true, Limits: limits}}}}
	}
	now := time.Unix(1e9, 0)
	g := NewGate(NewRules(cluster, rights(10, 0)), func() time.Time { return now })
	ask := func(items int) protocol.Code {
		r := g.Decide(protocol.Caller{Key: protocol.ClientKey{1}}, "orders", "", Decrypt, items)
		if r == nil {
			return protocol.CodeOK
		}
		return r.Code
	}
	for _, c := range []struct {
		policy *config.Policy
		items  int
		want   protocol.Code
	}{
		{rights(10, 0), 8, protocol.CodeOK},
		{rights(12, 0), 8, protocol.CodeBusy},      // 8 of 12 are used
		{rights(12, 0), 13, protocol.CodeTooLarge}, // also on another day
		{rights(12, 0), 4, protocol.CodeOK},
		{rights(0, 5), 6, protocol.CodeTooLarge}, // a rate that was not there
		{rights(0, 5), 5, protocol.CodeOK},
		{rights(0, 5), 1, protocol.CodeBusy},   // the same limit again: its bucket is not full again
		{rights(900, 5), 1, protocol.CodeBusy}, // nor with another budget
		{rights(0, 0), 1000, protocol.CodeOK},
		{&config.Policy{}, 1, protocol.CodeDenied},
		{rights(0, 0), 1, protocol.CodeOK},
	} {
		g.rules.Store(NewRules(cluster, c.policy))
		if got := ask(c.items); got != c.want {
			t.Errorf("%d items: %v, want %v", c.items, got, c.want)
		}
	}
}

func BenchmarkCompilePolicy(b *testing.B) {
	for _, clients := range []int{6000, 60000} {
		cluster := &config.Cluster{Clients: map[string]config.PublicKey{}}
		for i := range clients {
			cluster.Clients[strconv.Itoa(i)] = config.PublicKey{byte(i), byte(i >> 8)}
		}
		b.Run(strconv.Itoa(clients), func(b *testing.B) {
			for b.Loop() {
				NewRules(cluster, new(config.Policy))
			}
		})
	}
}
