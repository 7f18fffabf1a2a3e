package rotation

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// The commands of docs/uae.md run as written. In place of ssh, a shell function runs its
// command without the owner's configuration.
func TestTokenGuide(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	s := e2e.NewOrdersSite(t)
	s.Replace = append(s.Replace, "/data", s.Home("objects"))
	s.Prelude = `ssh() { shift; env -u TAE_CONFIG "$@"; }`
	s.Shell("owner", "tae-client init --name rotator --encryption-checks full ../n?/n?.pub")
	s.AddClient("rotator", "orders: {rotate: true}")
	s.Shell("shop", `for month in april may june; do echo $month | tae-client encrypt -o /data/$month.tae; done
		echo july | tae-client encrypt -o ../owner/july.tae`)
	rotate := func(epoch uint16) {
		s.Shell("n1", "tae-node keyset rotate orders --no-wait --dir node")
		for _, node := range e2e.OrdersNodes[1:] {
			s.AwaitProposal(node, epoch)
			s.Shell(node, "tae-node keyset accept orders --dir node")
		}
		s.AwaitEpoch(epoch)
	}
	rotate(2)

	s.Before = func(machine string, block e2e.PageBlock) {
		switch {
		case strings.Contains(block.Text, "headers -o"):
			rotate(3) // so that there is something to rotate again
		case strings.Contains(block.Text, "issue --keyset orders -o"):
			s.Shell(machine, "mv ../storage/*.headers .")
		case strings.Contains(block.Text, "--tokens"):
			s.Shell(machine, "mv ../owner/*.tokens .")
		}
	}
	s.FollowOn("owner", e2e.PageBlocks(t, "uae.md", "## Update tokens")...)
	s.Shell("owner", "tae-client rotate --keyset orders --check /data")
	s.Shell("shop", "tae-client decrypt /data/may.tae | grep -x may; tae-client decrypt ../owner/july.tae | grep -x july")
}
