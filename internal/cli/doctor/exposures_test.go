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

	for _, c := range []struct {
		due            []string
		rotate, accept string
	}{
		{[]string{"k1"}, "k1", "k1"},
		{names, "--all", "--all --from n3"},
	} {
		want := []admin.Command{
			{Node: "n3", Line: "tae-node keyset rotate " + c.rotate + " --dir DIR", Waits: true},
			{Node: "n2", Line: "tae-node keyset accept " + c.accept + " --dir DIR"},
		}
		if got := (Site{Node: "n1"}).rotations("n3", c.due, epochs).Commands; !slices.Equal(got, want) {
			t.Errorf("%d keysets: got %v, want %v", len(c.due), got, want)
		}
	}
}
