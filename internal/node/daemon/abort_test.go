package daemon

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/must"
)

// The node decides again, since a keyset can change between a command's selection and its request.
func TestAbortEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBatchCluster(t)
		c.Withhold(2, 2, 1)
		_, err := c.Node(1).Rotate("c")
		must.Succeed(t, err)
		c.Stuck(t, 1)
		c.Stop(2)
		_, err = c.Node(1).Rotate("b")
		must.Succeed(t, errors.Join(err, c.Propose("first")))
		for name, want := range map[string]error{"b": nil, "c": admin.ErrUsage, "first": admin.ErrUsage} {
			if _, err := node.ControlOf(c.Node(1)).Keysets.AbortEarly(name); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", name, err, want)
			}
		}
	})
}
