package policy

import (
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
)

func TestCaveats(t *testing.T) {
	type entries = map[string]config.PolicyRights
	shop := func(rights entries) *config.Access {
		return &config.Access{Clients: map[string]config.AccessClient{"shop": {Keys: []config.PublicKey{{1}}, Rights: rights}}}
	}
	read, known := config.PolicyRights{Decrypt: true}, []string{"orders", "cards"}
	local := &config.Policy{}
	local.GrantObject(config.ObjectGrant{Client: "shop", Keyset: "cards", Object: config.Hash{1}})
	local.GrantObject(config.ObjectGrant{Client: "shop", Keyset: "cards", Object: config.Hash{2}})
	local.GrantObject(config.ObjectGrant{Client: "shop", Keyset: "orders", Object: config.Hash{3}, Expires: 50})
	for name, c := range map[string]struct {
		before, after *config.Access
		keysets       []string
		want          string
	}{
		"a known keyset":          {shop(nil), shop(entries{"orders": read, "tenant-*": read}), known, ""},
		"a mistyped keyset":       {shop(nil), shop(entries{"order": {}}), known, "rights.order: this node has no keyset"},
		"one that was there":      {shop(entries{"order": read}), shop(entries{"order": {}}), known, ""},
		"a stopped node":          {shop(nil), shop(entries{"order": read}), nil, ""},
		"a past expiry":           {shop(nil), shop(entries{"orders": read.With("decrypt", 99)}), known, "decrypt has already expired"},
		"one that has passed":     {shop(entries{"orders": read.With("decrypt", 99)}), shop(entries{"orders": read.With("decrypt", 99)}), known, ""},
		"a future expiry":         {shop(nil), shop(entries{"orders": read.With("decrypt", 101)}), known, ""},
		"object grants that stay": {shop(entries{"*": read}), shop(nil), known, "keeps its object grants under cards"},
		"a removed client":        {shop(entries{"*": read}), &config.Access{}, known, ""},
	} {
		got := Caveats(c.before, c.after, local, c.keysets, time.Unix(100, 0))
		if len(got) > 1 || (len(got) == 0) != (c.want == "") || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestCaveatsOfASourcesKeys(t *testing.T) {
	type keys = []config.PublicKey
	source, reader := config.ComputeRights{Write: []config.Hash{{1}}}, config.ComputeRights{Run: []config.Hash{{1}}}
	for name, c := range map[string]struct {
		rights          config.ComputeRights
		active, retired keys
		warns           bool
	}{
		"added":       {source, keys{{1}, {2}}, nil, false},
		"retired":     {source, keys{{2}}, keys{{1}}, true},
		"replaced":    {source, keys{{2}}, nil, true},
		"of a reader": {reader, keys{{2}}, keys{{1}}, false},
	} {
		shop := func(active, retired keys) *config.Access {
			rights := map[string]config.PolicyRights{"orders": {Compute: &c.rights}}
			return &config.Access{Clients: map[string]config.AccessClient{"shop": {Keys: active, RetiredKeys: retired, Rights: rights}}}
		}
		got := strings.Join(Caveats(shop(keys{{1}}, nil), shop(c.active, c.retired), &config.Policy{}, nil, time.Unix(100, 0)), "\n")
		if warns := strings.Contains(got, config.PublicKey{1}.Fingerprint()+" stop working"); warns != c.warns {
			t.Errorf("%s: got %q, want a warning: %t", name, got, c.warns)
		}
	}
}
