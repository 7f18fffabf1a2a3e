package daemon

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/store"
)

// Members cannot tell a copy of a node from the original, and follow what either one signs. So
// a copy that could reach them does not start while its original runs (docs/spec/backups.md).

// originalWait bounds the search for the original, with its lookups. Silence is no reason to refuse a start.
const originalWait = 15 * time.Second

// CheckOriginal returns an error if the original of a copied or restored directory is running,
// and the cluster file could lead the copy to another of its members.
func CheckOriginal(ctx context.Context, dir disk.FS, cluster *config.Cluster, self config.PublicKey) error {
	present := store.SiteOf(cluster)
	earlier := store.LoadSites(dir)
	if len(earlier) == 0 {
		if keyFiles, _ := dir.List(store.KeysetDir); len(keyFiles) == 0 {
			return nil // a new node
		}
		earlier = []store.Site{present} // the directory is of a release that recorded none
	}
	var own []string
	for _, site := range earlier {
		if sharesOthers(site, present, self) {
			own = append(own, site[self.String()]...)
		}
	}
	if len(own) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, originalWait)
	defer cancel()
	addr, err := p2p.Identify(ctx, self, own)
	if err != nil {
		return fmt.Errorf("cannot look for the original of this directory: %w", err)
	}
	if addr == "" {
		return nil
	}
	return fmt.Errorf("%w: this directory is a copy of the node that is running at %s, and could change the keysets of its cluster; "+
		"to rehearse, use `tae-node backup restore --rehearsal`; to move the node, stop that one first", config.ErrConfig, addr)
}

// sharesOthers reports whether both sites have an address in common, apart from those of self.
func sharesOthers(a, b store.Site, self config.PublicKey) bool {
	others := func(site store.Site) (addrs []string) {
		for key, list := range site {
			if key != self.String() {
				addrs = append(addrs, list...)
			}
		}
		return addrs
	}
	inB := others(b)
	return slices.ContainsFunc(others(a), func(addr string) bool { return slices.Contains(inB, addr) })
}

// noteSite records the addresses in force, for the copies that are made later. A directory that
// still counts as a copy also keeps those of its original.
func (d *process) noteSite(cluster *config.Cluster) {
	dir := d.cfg.Sealer.FS()
	sites := []store.Site{store.SiteOf(cluster)}
	copied, _ := store.Restored(d.cfg.Sealer) // true after an error
	if earlier := store.LoadSites(dir); copied && len(earlier) > 0 {
		sites = slices.Insert(sites, 0, earlier[0])
	}
	if err := store.SaveSites(dir, sites...); err != nil {
		d.log.Warn("cannot record the members' addresses; a copy of this directory may not notice that this node is running", zap.Error(err))
	}
}
