package selection

import (
	"slices"
	"strings"
	"testing"
)

func selects(body []byte, keyset string) bool {
	named := Parse(body)
	return named == nil || named[keyset]
}

func TestSelection(t *testing.T) {
	body := Append(nil, []string{"orders", "tenant-1"})
	if selected := Parse(body); string(body) != "orders,tenant-1" || !selected["tenant-1"] || selected["tenant"] {
		t.Errorf("got %q", body)
	}
	for count, everything := range map[int]bool{0: true, MaxNames: false, MaxNames + 1: true} {
		if got := selects(Append(nil, slices.Repeat([]string{"a"}, count)), "b"); got != everything {
			t.Errorf("%d names select another: %v", count, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("orders,tenant-1"), "orders")
	f.Add([]byte(strings.Repeat(",", MaxNames)), "other")
	f.Fuzz(func(t *testing.T, body []byte, keyset string) {
		names := strings.Split(string(body), ",")
		want := len(body) == 0 || len(names) > MaxNames || slices.Contains(names, keyset)
		if got, again := selects(body, keyset), selects(Append(nil, names), keyset); got != want || again != want {
			t.Errorf("got %v, and %v after encoding; want %v", got, again, want)
		}
	})
}
