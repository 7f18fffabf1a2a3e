package backupdir

import (
	"encoding/json"
	"strings"
	"testing"
)

// The text is frozen: a restore that overlooked it would let the other members delete the keyset.
func TestListWithCancelledDeletion(t *testing.T) {
	const field = `"deletion":{"after_ns":0,"cancelled":true}`
	var l List
	if err := json.Unmarshal([]byte("{"+field+"}"), &l); err != nil || !l.Deletion.Cancelled {
		t.Fatalf("got %+v, %v, want a cancellation", l.Deletion, err)
	}
	if text, err := json.Marshal(l); err != nil || !strings.Contains(string(text), field) {
		t.Errorf("got %s, %v, want %s in it", text, err, field)
	}
}
