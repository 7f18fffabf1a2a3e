package doctor

import (
	"context"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/node/recall"
)

// A doctor asks the other nodes in the node's name. It must not do so for a directory whose
// identity may be running elsewhere.

// rehearsal reports whether the directory is that of a rehearsal.
func (r *Report) rehearsal(dir string) bool {
	root, err := disk.OS(dir)
	if err != nil {
		return false // another check reports that
	}
	defer root.Close()
	if !recall.IsRehearsal(root) {
		return false
	}
	r.ok("rehearsal", "this node only decrypts, and connects to no other node")
	return true
}

// alone reports whether a copied directory may start.
func (r *Report) alone(ctx context.Context, dir string, cluster *config.Cluster, self config.PublicKey) bool {
	root, err := disk.OS(dir)
	if err == nil {
		defer root.Close()
		err = daemon.CheckOriginal(ctx, root, cluster, self)
	}
	if err != nil {
		r.fail("copy", "see the error", "%v", err)
	}
	return err == nil
}
