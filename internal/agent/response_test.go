package agent

import (
	"errors"
	"strings"
	"testing"

	"github.com/tae/tae/internal/base/bufpool"
)

func TestReplyWithPlaintextFitsItsFirstBuffer(t *testing.T) {
	for name, last := range map[string]item{
		"long error":        {err: errors.New(strings.Repeat(`"n1" is down; `, 100))},
		"escaped reference": {reference: []byte(strings.Repeat("\x01<", 200))},
	} {
		r := &request{batch: true, items: []item{{result: []byte("secret")}, last}, warnings: []string{strings.Repeat("<", 300)}}
		encoded := encodeItems(decrypting, r)
		if got, want := cap(encoded), cap(bufpool.Get(maxReplySize(r))); got != want {
			t.Errorf("%s: the buffer grew from %d to %d bytes", name, want, got)
		}
		if got, want := len(encoded), maxReplySize(r); got > want {
			t.Errorf("%s: room for %d bytes, but the reply has %d", name, want, got)
		}
	}
}
