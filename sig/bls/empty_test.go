package bls

import "testing"

func TestEmptyShareSignsNothing(t *testing.T) {
	if _, err := new(KeyShare).Sign([]byte("a message")); err == nil {
		t.Error("got a signature under zero, want an error")
	}
}
