package retire

import "testing"

// The reader must be known after a restart too, when only the stored reason is left.
func TestStoredHoldNamesItsReader(t *testing.T) {
	for _, client := range []string{"shop", "at", "export.eu-1"} {
		var s schedule
		var read response
		read.name, read.Client = "n2", client
		s.holdForRead(read)

		if got := holdFor(s.Hold.reason).reader(); got != client {
			t.Errorf("%q: got the reader %q, want %q", s.Hold.reason, got, client)
		}
	}
	if got := holdFor(holdRestored).reader(); got != "" {
		t.Errorf("got the reader %q for a restore, want none", got)
	}
}
