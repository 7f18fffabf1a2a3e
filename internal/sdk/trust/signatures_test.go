package trust

import (
	"errors"
	"testing"

	"github.com/tae/tae/internal/cluster/nodelist"
)

// A client's requests go to the members that its certificate names, so every one of them must have signed it.
func TestClientNeedsEverySignature(t *testing.T) {
	v, keys := clientOfFive(t)
	if err := v.verify(certified(t, keys, 3, 1)); err != nil {
		t.Errorf("control: %v", err)
	}
	for i := range keys {
		cert := certified(t, keys, 3, 1)
		cert.Signatures[i] = cert.Sign(keys[(i+1)%len(keys)])
		if err := v.verify(cert); err == nil {
			t.Errorf("a certificate without the signature of member %d is accepted", i+1)
		}
	}
}

// Listed nodes can sign any certificate among themselves, so its threshold must reach the client's minimum.
func TestClientNeedsMinimumThreshold(t *testing.T) {
	v, keys := clientOfFive(t)
	if err := v.vet(certified(t, keys[2:], 3, 1)); err != nil {
		t.Errorf("control: %v", err)
	}
	err := v.vet(certified(t, keys[3:], 2, 1))
	if _, refused := errors.AsType[*nodelist.ThresholdError](err); !refused {
		t.Errorf("a certificate of two of five nodes: got %v, want a ThresholdError", err)
	}
}
