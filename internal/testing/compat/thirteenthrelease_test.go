//go:build linux || darwin

package compat

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/cli/devcluster"
)

// A development cluster is made anew over the files that its list names as its own, and only with that list.
func TestReleasedListsOfDevelopmentClustersHold(t *testing.T) {
	v0130.onward(t, func(f fixture) {
		f.unpackTar("reset.tar")
		for _, list := range []string{"reset/cluster/dev.made", "killed/dev.unfinished"} {
			dir := filepath.Dir(list)
			f.check(os.Rename(f.path(list), f.path("aside")))
			f.run(2, "tae-node", "dev", "--dir", dir)

			f.check(os.Rename(f.path("aside"), f.path(list)))
			c, err := devcluster.Start(f.Context(), devcluster.Options{Dir: f.path(dir), Nodes: 2, Threshold: 2, Program: filepath.Join(bin, "tae-node")})
			f.check(err)
			c.Stop()
		}
	})
}
