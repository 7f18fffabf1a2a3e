package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// The steps of the guide run as written, and print what it says. In place of ssh, a shell function
// runs its command without the owner's configuration.
func TestTokenGuide(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	orders := node.NewKeyset{Name: "orders", Suite: protocol.SuiteTAE1, Threshold: 2, Modes: []string{"layered", "sealed"}, Layers: 4}
	p, r := newParties(t, orders), newPageReader(t)
	data := r.home("data")
	for _, name := range []string{"april.tae", "may.tae", "june.tae"} {
		encryptTo(t, p.client.Keyset("orders"), filepath.Join(data, name), strings.NewReader(name))
	}
	newEpoch(t, p.cluster, "orders")
	r.env = append(r.env, "TAE_CONFIG="+p.cluster.ClientConfig())
	r.replace = []string{"/data", data}
	r.prelude = `ssh() { shift; env -u TAE_CONFIG "$@"; }`
	r.follow(pageBlocks(t, "uae.md", "## Update tokens")...)
}
