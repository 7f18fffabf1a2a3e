package agent

import (
	"fmt"
	"testing"
	"testing/synctest"
)

func TestListInPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		for _, name := range []string{"a", "b-unserved", "c", "d"} {
			s.Create(name)
		}
		a := newAgent(t, s.Cluster, Config{Keysets: []string{"a", "c", "d"}})
		for query, want := range map[string]string{
			"":                 "[a c d]",
			"&limit=0":         "[a c d]",
			"&limit=2":         "[a c]",
			"&limit=1&after=a": "[c]",
			"&limit=2&after=c": "[d]",
			"&after=b":         "[c d]",
		} {
			if got := fmt.Sprint(s.expect(a, 200, "GET", "transit/keys?list=true"+query, "")["keys"]); got != want {
				t.Errorf("%s: got %s, want %s", query, got, want)
			}
		}
		s.expect(a, 404, methodList, "transit/keys?after=d", "")
		s.expect(a, 400, methodList, "transit/keys?limit=all", "")
	})
}
