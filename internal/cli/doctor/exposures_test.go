package doctor

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestRotations(t *testing.T) {
	var names []string
	var epochs []admin.KeysetInfo
	for i := range bulk.Many + 1 {
		k := admin.KeysetInfo{Name: fmt.Sprint("k", i), Kind: keystate.Active, Members: []string{"n2", "n3"}}
		retired := k
		retired.Kind = keystate.Retired
		names, epochs = append(names, k.Name), append(epochs, retired, k)
	}

	epochs[1].Members = []string{"n3"} // --all must not take the members of the first keyset alone

	for selection, due := range map[string][]string{"k1": {"k1"}, "--all": names} {
		want := []admin.Command{
			{Node: "n3", Line: "tae-node keyset rotate " + selection + " --dir DIR", Waits: true},
			{Node: "n2", Line: "tae-node keyset accept " + selection + " --dir DIR"},
		}
		if got := (Site{Node: "n1"}).rotations("n3", due, epochs).Commands; !slices.Equal(got, want) {
			t.Errorf("%d keysets: got %v, want %v", len(due), got, want)
		}
	}
}
