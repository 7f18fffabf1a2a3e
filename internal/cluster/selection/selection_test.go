package selection

import (
	"slices"
	"strings"
	"testing"
)

func TestSelection(t *testing.T) {
	body := Append(nil, []string{"orders", "tenant-1"})
	if selected := Parse(body); string(body) != "orders,tenant-1" || !selected("tenant-1") || selected("tenant") {
		t.Errorf("got %q", body)
	}
	for count, everything := range map[int]bool{0: true, maxNames: false, maxNames + 1: true} {
		if got := Parse(Append(nil, slices.Repeat([]string{"a"}, count)))("b"); got != everything {
			t.Errorf("%d names select another: %v", count, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("orders,tenant-1"), "orders")
	f.Add([]byte(strings.Repeat(",", maxNames)), "other")
	f.Fuzz(func(t *testing.T, body []byte, keyset string) {
		names := strings.Split(string(body), ",")
		want := len(body) == 0 || len(names) > maxNames || slices.Contains(names, keyset)
		if got, again := Parse(body)(keyset), Parse(Append(nil, names))(keyset); got != want || again != want {
			t.Errorf("got %v, and %v after encoding; want %v", got, again, want)
		}
	})
}
