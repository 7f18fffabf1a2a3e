//go:build system

package keysets

import (
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
)

// A wait needs the response of every member, also of one that has only the deleted name.
func TestLateDeletionEndsBesideDeletedName(t *testing.T) {
	t.Parallel()
	shopTest(t, 10, func(s shop) {
		s.expect("tenant-a", nil)
		s.delete("tenant-a", 1, 2, 3)
		s.keepOnlyNames(2)
		if err := node.ControlOf(s.Node(4)).Keeper.Delete(s.t.Context(), "tenant-a", admin.Erasure{After: time.Minute}); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		if state, _ := s.app.Keyset("tenant-a").State(s.t.Context()); state != client.StateErased {
			s.t.Errorf("the state is %q", state)
		}
	})
}
