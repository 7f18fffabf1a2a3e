package trust

import (
	"testing"

	"github.com/tae/tae/protocol"
)

func TestSmallestThresholdFollowsTheCertificates(t *testing.T) {
	c := newCache(nil)
	for _, step := range []struct {
		name    string
		t, want int // a t of 0 removes the keyset
	}{{"a", 3, 3}, {"b", 2, 2}, {"c", 2, 2}, {"b", 4, 2}, {"c", 0, 3}, {"c", 0, 3}, {"a", 0, 4}, {"b", 0, 0}} {
		var k *keysetCerts
		if step.t > 0 {
			k = &keysetCerts{newest: &protocol.Certificate{Terms: protocol.Terms{Name: step.name, T: step.t}}}
		}
		c.put(step.name, k)

		heir := newCache(nil)
		heir.inherit(c)
		if got, inherited := c.smallestThreshold(), heir.smallestThreshold(); got != step.want || inherited != step.want {
			t.Errorf("after %+v: got %d, and %d after a reload", step, got, inherited)
		}
	}
}
