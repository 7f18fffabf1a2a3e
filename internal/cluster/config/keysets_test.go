package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func loadKeysetTerms(t *testing.T, entries string) (*Policy, error) {
	file := filepath.Join(t.TempDir(), "policy.yaml")
	if err := os.WriteFile(file, []byte("version: 1\nkeysets:\n  "+entries+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return LoadPolicy(file, new(Cluster))
}

func TestKeysetTerms(t *testing.T) {
	const quotas = "max: 5, per_day: 2}"
	for entry, want := range map[string]string{
		"t-*: {threshold: 2, " + quotas:                                "{tae1 2 [sealed layered] 62 5 2}",
		"t-*: {threshold: 2, suite: tae3, " + quotas:                   "{tae3 2 [sealed] 0 5 2}",
		"t-*: {threshold: 3, modes: sealed, " + quotas:                 "{tae1 3 [sealed] 0 5 2}",
		"t-*: {threshold: 2, per_day: 2}":                              "keysets.t-*.max:",
		"t-*: {threshold: 2, max: 5}":                                  "keysets.t-*.per_day:",
		"t-*: {" + quotas:                                              "keysets.t-*.threshold:",
		"t-*:":                                                         "keysets.t-*.threshold:",
		"t-*: {threshold: 2, suite: aes, " + quotas:                    "keysets.t-*.suite:",
		"t-*: {threshold: 2, suite: tae3, modes: [lattice], " + quotas: "keysets.t-*.modes:",
		"t-*: {threshold: 2, modes: [sealed], layers: 3, " + quotas:    "keysets.t-*.layers:",
		"t-*: {threshold: 2, layers: 63, " + quotas:                    "keysets.t-*.layers:",
		"t-*: {threshold: 2, members: [n1], " + quotas:                 `unknown setting "members"`,
		"t-*-x: {threshold: 2, " + quotas:                              "keysets.t-*-x: a name has",
	} {
		p, err := loadKeysetTerms(t, entry)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(p.Keysets["t-*"].Complete())
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", entry, got, want)
		}
	}
}

func TestMostSpecificTermsApply(t *testing.T) {
	p := Policy{Keysets: map[string]KeysetTerms{"t*": {}, "t-*": {}, "t-": {}, "t-vip-*": {}}}
	for name, want := range map[string]string{"orders": "", "test": "t*", "t-": "t-", "t-1": "t-*", "t-vip-1": "t-vip-*"} {
		if got := p.KeysetPattern(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
