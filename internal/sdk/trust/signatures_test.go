package trust

import "testing"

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
