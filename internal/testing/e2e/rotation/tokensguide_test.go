//go:build system

package rotation

import (
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// The commands of docs/uae.md run as written. In place of ssh, a shell function runs its
// command without the owner's configuration.
func TestTokenGuide(t *testing.T) {
	t.Parallel()
	s := e2e.NewOrdersSite(t)
	s.Replace = append(s.Replace, "/data", s.Home("objects"))
	s.Prelude = `ssh() { shift; env -u TAE_CONFIG "$@"; }`
	s.Shell("owner", "tae-client init --name rotator --encryption-checks full ../n?/n?.pub")
	s.AddClient("rotator", "orders: {rotate: true}")
	s.Shell("shop", `for month in april may june; do echo $month | tae-client encrypt -o /data/$month.tae; done`)
	s.Shell("n1", "tae-node keyset rotate orders --no-wait --dir node")
	s.AwaitProposal("n2", 2)
	s.Shell("n2", "tae-node keyset accept orders --dir node")
	s.AwaitEpoch(2)

	s.FollowOn("owner", e2e.PageBlocks(t, "uae.md", "## Update tokens")...)
	s.Shell("owner", "tae-client rotate --keyset orders --check /data")
	s.Shell("shop", "tae-client decrypt /data/may.tae | grep -x may")
}
