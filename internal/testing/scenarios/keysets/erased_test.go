//go:build system

package keysets

import (
	"crypto/ed25519"
	"slices"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/policy"
)

func TestErasedNeedsEveryListedNode(t *testing.T) {
	shopTest(t, 10, func(s shop) {
		wantState := func(want client.KeysetState) {
			s.t.Helper()
			if got, err := s.app.Keyset("tenant-a").State(s.t.Context()); got != want || err != nil {
				s.t.Errorf("got %q and %v, want %q", got, err, want)
			}
		}
		s.expect("tenant-a", nil)
		s.delete("tenant-a", allFour...)
		wantState(client.StateErased)

		key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public().(ed25519.PublicKey)
		larger := *s.Config
		larger.Members = append(slices.Clone(larger.Members), config.Member{Index: 5, Name: "n5", Key: config.PublicKey(key), Addrs: larger.Members[0].Addrs})
		node.ControlOf(s.Node(2)).Gate.SetRules(policy.NewRules(&larger, s.Policy()))
		wantState(client.StateDeleted)
	})
}
