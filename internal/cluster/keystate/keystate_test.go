package keystate

import (
	"strings"
	"testing"

	"github.com/tae/tae/protocol"
)

func TestParse(t *testing.T) {
	for s := range State(len(names)) {
		for _, text := range []string{s.String(), s.Because("active"), s.Because("disabled; damaged"), s.String() + "; destroyed by n2"} {
			if got := Parse(text); got != s {
				t.Errorf("%q: got %q, want %q", text, got, s)
			}
			if protocol.IsActive(text) && s != Active {
				t.Errorf("protocol.IsActive accepts %q", text)
			}
		}
	}
	for _, text := range []string{"", "activated", "left out"} {
		if got := Parse(text); got != Unknown {
			t.Errorf("%q: got %q, want %q", text, got, Unknown)
		}
	}
}

func TestNamesStayAsReleased(t *testing.T) {
	const released = "unknown|proposed|refused|waiting for approval|waiting for commitments|waiting for reveals|" +
		"waiting for key checks|waiting for signatures|waiting for keys|abandoning|abandoned|" +
		"given up here; not yet by others|given up|starting|active|retired|closed|not served|" +
		"a newer generation has taken its place|destroyed here; not yet by others|destroyed by all members|" +
		"left|damaged|repairing|nothing to repair|repair given up|disabled|denied by policy"
	if got := strings.Join(names[:], "|"); !strings.HasPrefix(got+"|", released+"|") {
		t.Errorf("got %q, want %q", got, released)
	}
}
