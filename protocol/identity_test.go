package protocol

import (
	"testing"

	"github.com/tae/tae/internal/crypto/labelhash"
)

// The labels that are encoded by hand are encoded right.
func TestPrefixes(t *testing.T) {
	for label, prefix := range map[string]string{labelFresh: prefixFresh, labelEnc: prefixEnc, labelPad: prefixPad} {
		if string(labelhash.Prefix(nil, label)) != prefix {
			t.Errorf("the prefix of %s is %q", label, prefix)
		}
	}
}
