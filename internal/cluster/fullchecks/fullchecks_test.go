package fullchecks

import (
	"bytes"
	"errors"
	"testing"

	"github.com/tae/tae/protocol"
)

// Clients recognize the refusal by its text, which therefore never changes.
func TestRefusalOnTheWire(t *testing.T) {
	_, err := protocol.OpenAnswer(Refusal("orders").Append(nil))
	const want = "denied by policy: full checks required for keyset orders; set `encryption_checks: full` in client.yaml"
	if !IsRefusal(err) || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	for _, other := range []error{
		nil,
		errors.New(refusalPrefix),
		&protocol.Refusal{Code: protocol.CodeDenied, Text: "no right on keyset orders"},
		&protocol.Refusal{Code: protocol.CodeBusy, Text: refusalPrefix},
	} {
		if IsRefusal(other) {
			t.Errorf("%v counts as the refusal", other)
		}
	}
}

func FuzzResponse(f *testing.F) {
	f.Add([]byte("\x01\x00"))
	f.Add([]byte("\x01\x000123456789abcdef"))
	f.Add([]byte("\x01\x000123456789abcdef0"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if keysets, err := parseResponse(b); err == nil && !bytes.Equal(Response(keysets), b) {
			t.Errorf("%x became %x", b, Response(keysets))
		}
	})
}
