package compute

import (
	"fmt"
	"testing"
)

func TestResultIsRedactedUnderEveryVerb(t *testing.T) {
	result := Result{Batch: "pay", IDs: []string{"ada"}, Values: map[string][]int64{"salary": {98765}}}
	const want = "result [redacted]"
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%d", "%x", "%q"} {
		value, pointer := fmt.Sprintf(verb, result), fmt.Sprintf(verb, &result)
		if value != want || pointer != want {
			t.Errorf("%s: got %q, and %q for a pointer; want %q", verb, value, pointer, want)
		}
	}
}
