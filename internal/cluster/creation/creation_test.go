package creation

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/tae/tae/protocol"
)

var responseVector = "\x01\x00\x01\x02\x03\x3e" + strings.Repeat("a", 32) + strings.Repeat("b", 32)

func TestVectors(t *testing.T) {
	if got := string(Request(Propose, "tenant-1")); got != "\x01\x1c\x02tenant-1" {
		t.Errorf("the request is %q", got)
	}
	want := Terms{Suite: protocol.SuiteTAE1, T: 2, Modes: protocol.ModesOf(protocol.ModeSealed, protocol.ModeLayered), Layers: 62,
		Members: [][32]byte{[32]byte(bytes.Repeat([]byte("a"), 32)), [32]byte(bytes.Repeat([]byte("b"), 32))}}
	if got, err := ParseResponse([]byte(responseVector)); err != nil || !got.Equal(want) || string(want.Response()) != responseVector {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestInvalidMessages(t *testing.T) {
	for _, body := range []string{"", "\x01", "\x00name", "\x03name", "\x01Name", "\x01tenant-*"} {
		if _, _, ok := ParseRequest([]byte(body)); ok {
			t.Errorf("the request %q is accepted", body)
		}
	}
	for _, response := range []string{responseVector[:6], responseVector[:39], responseVector + strings.Repeat("c", 63*32)} {
		if _, err := ParseResponse([]byte(response)); !errors.Is(err, protocol.ErrAnswer) {
			t.Errorf("a response of %d bytes: got %v", len(response), err)
		}
	}
}

func FuzzCreation(f *testing.F) {
	f.Add([]byte(responseVector))
	f.Add(Request(Consent, "tenant-1")[2:])
	f.Fuzz(func(t *testing.T, b []byte) {
		if step, name, ok := ParseRequest(b); ok && !bytes.Equal(Request(step, name)[2:], b) {
			t.Errorf("the request %q changes", b)
		}
		if terms, err := ParseResponse(b); err == nil && (!bytes.Equal(terms.Response(), b) || terms.String() == "") {
			t.Errorf("the response %q changes", b)
		}
	})
}
