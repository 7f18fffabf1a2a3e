package policy

import (
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/creation"
	"github.com/tae/tae/protocol"
)

func TestCheckQuota(t *testing.T) {
	now := time.Date(2030, 1, 31, 18, 0, 0, 0, time.FixedZone("", -5*3600)) // an hour before midnight in UTC
	for use, want := range map[QuotaUse]protocol.Refusal{
		{Total: 9, Today: 2}:              {},
		{Total: 9, Today: 3}:              {Code: protocol.CodeBusy, RetryAfter: 3_600_000},
		{Total: 10, Today: 0}:             {Code: creation.CodeMax},
		{Total: 10, Today: 3}:             {Code: creation.CodeMax}, // waiting would not help
		{Total: 8, Today: 1, Consents: 1}: {},
		{Total: 8, Today: 0, Consents: 2}: {Code: protocol.CodeBusy, RetryAfter: 10_000},
		{Total: 1, Today: 1, Consents: 2}: {Code: protocol.CodeBusy, RetryAfter: 10_000},
	} {
		var got protocol.Refusal
		if refusal := CheckQuota("t-*", config.KeysetTerms{Max: 10, PerDay: 3}, use, now); refusal != nil {
			got = *refusal
		}
		if got.Code != want.Code || got.RetryAfter != want.RetryAfter {
			t.Errorf("%+v: got %+v, want %+v", use, got, want)
		}
	}
}

func TestGrantsUnder(t *testing.T) {
	type entries = map[string]config.PolicyRights
	create := config.PolicyRights{Create: true}
	for _, c := range []struct {
		entries entries
		want    bool
	}{
		{nil, false},
		{entries{"*": create}, true},
		{entries{"t-*": create}, true},
		{entries{"t-7": {Decrypt: true}}, true},
		{entries{"orders": create}, false},
		{entries{"*": create, "t-*": {}}, false},
		{entries{"t-*": create.With("create", 1)}, false},
	} {
		key := config.PublicKey{1}
		cluster := &config.Cluster{Clients: map[string]config.PublicKey{"shop": key}}
		gate := NewGate(NewRules(cluster, &config.Policy{Clients: map[string]entries{"shop": c.entries}}), time.Now)
		if got := gate.GrantsUnder(protocol.Caller{Key: protocol.ClientKey(key)}, "t-*"); got != c.want {
			t.Errorf("%v: got %v", c.entries, got)
		}
	}
}
