package rotation

import (
	"strings"
	"testing"
)

func TestTallyIsBounded(t *testing.T) {
	var sum Tally
	for range maxFailures + 1 {
		sum.Add(Tally{Failed: 1, Failures: []Failure{{"a\x00b", strings.Repeat("x", 2*maxText)}}})
	}
	if f := sum.Failures[0]; sum.Failed != maxFailures+1 || len(sum.Failures) != maxFailures || f.Name != "ab" || len(f.Error) != maxText {
		t.Errorf("%d failed, %d named, the first %q", sum.Failed, len(sum.Failures), f)
	}
}
