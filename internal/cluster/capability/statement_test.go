package capability

import (
	"slices"
	"testing"

	"github.com/tae/tae/protocol"
)

func TestNodeWithoutSeedsIsNamed(t *testing.T) {
	stated := protocol.Capabilities{Wire: protocol.SupportedWire(), Objects: protocol.ObjectFormats(), Operations: protocol.Operations(), Places: true}
	current := (*Statement)(&stated).Append(nil)
	for name, c := range map[string]struct {
		response []byte
		lacks    int
	}{
		"0.15.0":                      {stated.Append(nil), 1},
		"this release":                {current, 0},
		"a later release":             {append(slices.Clone(current), 12, 0, 1, 7), 0},
		"the number in another field": {append(stated.Append(nil), 12, 0, 3, fieldSeeds, 0, 0), 1},
	} {
		node, err := Ask(t.Context(), fakeNode{response: c.response}, 1)
		if err != nil || len(node.Lacks()) != c.lacks {
			t.Errorf("%s: got %v and %v, want %d missing functions", name, node.Lacks(), err, c.lacks)
		}
	}
}
