//go:build system

package upgrade

import (
	"os"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

// n4 replaces n3 in a keyset of each suite, while the proposer, another member or the newcomer runs
// the release.
func TestPreviousMembersReplace(t *testing.T) {
	old := os.Getenv(e2e.PreviousVar)
	for _, behind := range []string{"n1", "n2", "n4"} {
		t.Run(behind, func(t *testing.T) {
			s := e2e.NewSite(t)
			s.CreateKeysets(2)
			s.Write("plain", "the plaintext")
			s.Exec("tae-client encrypt --keyset k0 -o k0.tae plain")
			s.Exec("tae-client encrypt --keyset k1 -o k1.tae plain")
			s.NewMachine("n4")
			s.StopNode(behind, syscall.SIGTERM)
			s.Nodes[behind] = s.StartFrom(old, "tae-node run --dir "+behind)
			s.Nodes[behind].AwaitOutput(`"ready"`)
			s.StopNode("n3", syscall.SIGKILL)

			s.Everywhere(e2e.ReplaceLine("n3", "n4"), "removed n3")
			s.Approve("n4", 1)
			s.AwaitKeysets(behind, 1, func(k admin.KeysetInfo) bool { return k.Epoch == 2 && k.Kind == keystate.Active })
			s.Start("tae-client decrypt --keyset k0 k0.tae").Expect(0, "the plaintext")
			s.Start("tae-client decrypt --keyset k1 k1.tae").Expect(0, "the plaintext")

			s.StopNode(behind, syscall.SIGTERM)
			s.StartNode(behind)
			s.Start("tae-node cluster exposure n3 --dir "+behind).Expect(20, "next step")
		})
	}
}
