//go:build system

package upgrade

import (
	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/inner"
)

// spotCheck has today's SDK make a first request, and fill a window that is large enough to be
// checked whatever the nodes' release.
func (p *previous) spotCheck(when string) {
	p.t.Helper()
	c, err := client.Open(p.t.Context(), client.WithConfigFile(p.c.ClientConfig()))
	if err != nil {
		p.t.Fatal(err)
	}
	defer c.Close()
	for range 101 {
		if _, err := c.Keyset("orders").Encrypt(p.t.Context(), []byte("m"), nil); err != nil {
			p.t.Fatalf("%s: %v", when, err)
		}
	}
	err = c.Close()
	// On a busy machine, the first request may not wait long enough for a spare.
	if counts := inner.Of(c).Checks(); err != nil || counts.Results[inner.CheckAgreed] == 0 || counts.Results[inner.CheckOutdated] != 0 {
		p.t.Errorf("%s: got %v and %+v, want checks that agree", when, err, counts)
	}
}
