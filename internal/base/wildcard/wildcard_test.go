package wildcard

import "testing"

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		pattern, name string
		want          bool
	}{
		{"shop", "shop", true},
		{"shop", "shop-2", false},
		{"", "shop", false},
		{"*", "", true},
		{"tenant-*", "tenant-10", true},
		{"tenant-*", "old-tenant-1", false},
		{"*-eu", "a-eu-eu", true},
		{"*-eu", "a-eu-1", false},
		{"*nan*", "tenant", true},
		{"*nan*", "shop", false},
		{"a*b*c", "a-c-b-c", true},
		{"ab*ba", "aba", false},
		{"a**b", "ab", true},
		{"[a]?", "ab", false},
	} {
		if got := Match(c.pattern, c.name); got != c.want {
			t.Errorf("pattern %q, name %q: got %v, want %v", c.pattern, c.name, got, c.want)
		}
	}
}
