package e2e

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// The commands of docs/uae.md run as written. In place of ssh, a shell function runs its
// command without the owner's configuration.
func TestTokenGuide(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	s := newOrdersSite(t)
	s.replace = append(s.replace, "/data", s.home("objects"))
	s.prelude = `ssh() { shift; env -u TAE_CONFIG "$@"; }`
	s.run("owner", "tae-client init --name rotator --encryption-checks full ../n?/n?.pub")
	for _, node := range ordersNodes {
		s.run(node, "tae-node client add ../owner/rotator.pub --grant orders=rotate --dir node")
	}
	s.run("shop", `for month in april may june; do echo $month | tae-client encrypt -o /data/$month.tae; done
		echo july | tae-client encrypt -o ../owner/july.tae`)
	rotate := func(epoch uint16) {
		s.run("n1", "tae-node keyset rotate orders --no-wait --dir node")
		for _, node := range ordersNodes[1:] {
			s.awaitProposal(node, epoch)
			s.run(node, "tae-node keyset accept orders --dir node")
		}
		s.awaitEpoch(epoch)
	}
	rotate(2)

	s.before = func(machine string, block pageBlock) {
		switch {
		case strings.Contains(block.text, "headers -o"):
			rotate(3) // so that there is something to rotate again
		case strings.Contains(block.text, "issue --keyset orders -o"):
			s.run(machine, "mv ../storage/*.headers .")
		case strings.Contains(block.text, "--tokens"):
			s.run(machine, "mv ../owner/*.tokens .")
		}
	}
	s.followOn("owner", pageBlocks(t, "uae.md", "## Update tokens")...)
	s.run("owner", "tae-client rotate --keyset orders --check /data")
	s.run("shop", "tae-client decrypt /data/may.tae | grep -x may; tae-client decrypt ../owner/july.tae | grep -x july")
}
