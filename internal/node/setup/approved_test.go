package setup

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
)

func TestChangeUnderVersion(t *testing.T) {
	key := func(n byte) config.PublicKey {
		return config.PublicKey(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))[ed25519.SeedSize:])
	}
	approved := &config.Access{Serial: 8, Clients: map[string]config.AccessClient{
		"shop":    {Keys: []config.PublicKey{key(1), key(2)}, Rights: map[string]config.PolicyRights{"orders": {Decrypt: true}}},
		"support": {Keys: []config.PublicKey{key(3)}, RetiredKeys: []config.PublicKey{key(4)}},
	}}
	object := config.Right("decrypt:" + strings.Repeat("ab", 32))
	grant := func(client string, right config.Right) func(*Access) error {
		return func(a *Access) error {
			return a.Grant(client, []Grant{{Keyset: "orders", Rights: []config.Right{right}}})
		}
	}
	for name, c := range map[string]struct {
		change  func(*Access) error
		refused bool
		denied  []config.PublicKey
		holders string // of object grants
	}{
		"remove a key":                     {change: func(a *Access) error { return a.Cluster.RemoveClientKey("shop", key(1)) }, denied: []config.PublicKey{key(1)}, holders: "absent support"},
		"remove a client":                  {change: func(a *Access) error { return a.Remove("support") }, denied: []config.PublicKey{key(4), key(3)}, holders: "absent"},
		"grant an object":                  {change: grant("shop", object), holders: "absent shop support"},
		"revoke objects":                   {change: func(a *Access) error { return a.Revoke("support", nil) }, holders: "absent"},
		"revoke those of an absent client": {change: func(a *Access) error { return a.Revoke("absent", nil) }, holders: "support"},
		"grant a held right":               {change: grant("shop", "decrypt"), holders: "absent support"},
		"grant":                            {change: grant("shop", "rotate"), refused: true},
		"revoke":                           {change: func(a *Access) error { return a.Revoke("shop", nil) }, refused: true},
		"add a client":                     {change: func(a *Access) error { return a.Cluster.AddClient("new", key(5)) }, refused: true},
		"add a key":                        {change: func(a *Access) error { return a.Cluster.AddClientKey("shop", key(5)) }, refused: true},
		"retire a key":                     {change: func(a *Access) error { return a.Cluster.RetireClientKey("shop", key(1)) }, refused: true},
	} {
		files := &Access{
			&config.Cluster{Version: 1, Name: "prod", Members: []config.Member{{Index: 1, Name: "n1", Key: key(9), Addrs: []string{"n1:7700"}}}},
			&config.Policy{Version: 1},
		}
		for _, client := range []string{"support", "absent"} {
			files.Policy.GrantObject(config.ObjectGrant{Client: client, Keyset: "orders"})
		}
		_, err := files.changeUnder(approved, func(a *Access) (string, error) { return "", c.change(a) })
		if c.refused {
			if !errors.Is(err, admin.ErrUsage) || !strings.Contains(err.Error(), "access approve") {
				t.Errorf("%s: got %v, want a refusal that names access approve", name, err)
			}
			continue
		}
		holders := strings.Join(slices.Sorted(maps.Keys(files.Policy.Objects)), " ")
		if err != nil || !slices.Equal(files.Policy.DeniedKeys, c.denied) || holders != c.holders || len(files.Cluster.Clients)+len(files.Policy.Clients) > 0 {
			t.Errorf("%s: got error %v, denied keys %v and grants of %q", name, err, files.Policy.DeniedKeys, holders)
		}
	}
}

func TestUnknownClientUnderVersion(t *testing.T) {
	key := config.PublicKey{1}
	approved := &config.Access{Serial: 8, Clients: map[string]config.AccessClient{"shop": {Keys: []config.PublicKey{key}}}}
	files := &Access{new(config.Cluster), &config.Policy{DeniedKeys: []config.PublicKey{key}}}
	for client, want := range map[string]string{"support": "version 8 of the access file lists no client", "shop": "denied_keys"} {
		_, err := files.changeUnder(approved, func(a *Access) (string, error) { return "", a.Grant(client, nil) })
		if !errors.Is(err, config.ErrConfig) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", client, err, want)
		}
	}
}
