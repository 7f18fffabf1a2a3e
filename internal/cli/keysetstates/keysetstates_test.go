package keysetstates

import (
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/exit"
)

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		state, expected client.KeysetState
		want            int
	}{
		{client.StateErased, client.StateErased, exit.OK},
		{client.StateErased, client.StateDeleted, exit.OK},
		{client.StateDeleted, client.StateErased, exit.Partial},
		{client.StateUnknown, client.StateErased, exit.Partial}, // a misspelled name confirms nothing
		{client.StateNoQuorum, client.StateErased, exit.Partial},
		{client.StateUnknown, "", exit.OK},
		{client.StateNoQuorum, "", exit.Quorum},
	} {
		rows := []Row{{Name: "a", State: client.StateErased}, {Name: "b", State: c.state}}
		if got := exit.Code(Check(rows, c.expected)); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
