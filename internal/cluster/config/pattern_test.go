package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestMostSpecificEntryApplies(t *testing.T) {
	entries := map[string]PolicyRights{"*": {Encrypt: true}, "tenant-*": {Decrypt: true}, "tenant-a*": {}, "tenant-a": {Rotate: true}}
	for keyset, want := range map[string]string{
		"tenant": "[encrypt]", "tenant-": "[decrypt]", "tenant-b": "[decrypt]", "tenant-b*": "[decrypt]", "tenant-ab": "[]", "tenant-a": "[rotate]",
		strings.Repeat("x", 100): "[encrypt]",
	} {
		if got := fmt.Sprint(RightsFor(entries, keyset).List()); got != want {
			t.Errorf("%s: %s, want %s", keyset, got, want)
		}
	}
	if allocs := testing.AllocsPerRun(10, func() { RightsFor(entries, "orders") }); allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
	for _, invalid := range []string{"", "**", "*a", "a*b", "a**", "a?"} {
		if IsKeysetPattern(invalid) {
			t.Errorf("%q is accepted", invalid)
		}
	}
}
