package doctor

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/audit"
)

func TestRetentionFitsTheDisk(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	original := freeBytes
	t.Cleanup(func() { freeBytes = original })
	for name, c := range map[string]struct {
		cfg          config.Audit
		free, logged uint64
		warnings     int
	}{
		"the disk of the guide":        {config.Audit{RetainBytes: 8 * gib}, 9 * gib, 0, 0},
		"a small disk":                 {config.Audit{RetainBytes: 8 * gib}, 6 * gib, 0, 1},
		"no room for the current file": {config.Audit{RetainBytes: 8 * gib}, 8 * gib, 0, 1},
		"a log at its limit":           {config.Audit{RetainBytes: 4 * mib}, mib, 4 * mib, 0},
		"no limit":                     {config.Audit{}, gib, 0, 0},
		"no log":                       {config.Audit{RetainBytes: 8 * gib, Off: true}, gib, 0, 0},
	} {
		c.cfg.Dir = t.TempDir()
		if err := os.WriteFile(filepath.Join(c.cfg.Dir, audit.FileName(1)), make([]byte, c.logged), 0o600); err != nil {
			t.Fatal(err)
		}
		freeBytes = func(string) (uint64, bool) { return c.free, true }
		var r Report
		r.retentionFits(c.cfg)
		if len(r.Findings) != c.warnings || r.Err() != nil {
			t.Errorf("%s: got %+v, want %d warnings", name, r.Findings, c.warnings)
		}
	}
}
