package doctor

import (
	"io"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/margin"
)

func TestUsableKeysets(t *testing.T) {
	silent := client.NodeStatus{NodeResult: client.NodeResult{Err: io.EOF}}
	serving := client.NodeStatus{Keysets: []client.KeysetStatus{{Name: "orders"}}}
	for _, c := range []struct {
		named    string
		node     client.NodeStatus
		warnings int
	}{{"", serving, 0}, {"orders", serving, 0}, {"ordres", serving, 1}, {"", client.NodeStatus{}, 1}, {"orders", silent, 0}} {
		r := new(Report)
		if r.usableKeysets(c.named, []client.NodeStatus{silent, c.node}); len(r.Findings) != c.warnings {
			t.Errorf("%+v: got %v", c, r.Findings)
		}
	}
}

func TestOnlyExistingMembersAreMissed(t *testing.T) {
	for members, want := range map[int]bool{4: false, 5: true} {
		r := new(Report)
		r.encryptionChecks("full", map[string]margin.Margin{"orders": {Writes: margin.Writes{N: members, T: 3, Able: 4}}})
		if got := r.Findings[len(r.Findings)-1].Advice() == writesRemedy; got != want {
			t.Errorf("3 of %d: got %v", members, r.Findings)
		}
	}
}
