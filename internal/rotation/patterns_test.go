package rotation

import (
	"strings"
	"testing"
)

func TestPatterns(t *testing.T) {
	for _, c := range []struct{ pattern, matched, unmatched string }{
		{"*", `a a/b "f",0`, ""},
		{"*.log", "a.log d/a.log a.log/b", "a.logs alog"},
		{"cache/", "cache cache/a d/cache/a", "cached a.cache"},
		{"./cache", "cache cache/a", "d/cache"},
		{"/srv/*/x", "/srv/a/x /srv/a/x/y srv/a/x", "/srv/a/b/x /old/srv/a/x"},
		{`t.c[*,0]`, `t.c["f",0]`, `t.c["f",1] t.c0`},
	} {
		p, err := ParsePatterns([]string{c.pattern})
		if err != nil {
			t.Fatal(err)
		}
		for want, names := range map[bool]string{true: c.matched, false: c.unmatched} {
			for name := range strings.FieldsSeq(names) {
				if p.Match(name) != want {
					t.Errorf("%s matches %s: %t", c.pattern, name, !want)
				}
			}
		}
	}
	for _, bad := range []string{"", "/", "\xff"} {
		if _, err := ParsePatterns([]string{bad}); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
