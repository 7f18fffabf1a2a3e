package bulk

import (
	"fmt"
	"testing"
)

func TestFamilies(t *testing.T) {
	if got := fmt.Sprint(Families([]string{"t-2", "orders", "t-1", "t-2"})); got != "[[orders] [t-1 t-2]]" {
		t.Errorf("got %s", got)
	}
}

func TestPattern(t *testing.T) {
	for name, want := range map[string]string{"tenant-17": "tenant-*", "a_b-c": "a_*", "shop7": "shop[0-9]*", "orders": "", "17": ""} {
		if got := Pattern(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
