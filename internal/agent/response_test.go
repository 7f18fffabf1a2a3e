package agent

import (
	"errors"
	"strings"
	"testing"
)

func TestReplyWithPlaintextFitsItsFirstBuffer(t *testing.T) {
	for name, last := range map[string]item{
		"long error":        {err: errors.New(strings.Repeat(`"n1" is down; `, 100))},
		"escaped reference": {reference: []byte(strings.Repeat("\x01<", 200))},
	} {
		r := &request{batch: true, items: []item{{result: []byte("secret")}, last}}
		if got, want := len(encodeItems(decrypting, r)), maxReplySize(r); got > want {
			t.Errorf("%s: room for %d bytes, but the reply has %d", name, want, got)
		}
	}
}
