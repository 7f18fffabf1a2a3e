package doctor

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
)

// A node without a status may hang, and starting it would then fail.
func TestBackupAdviceSuitsNodeThatHangs(t *testing.T) {
	r, cfg := new(Report), new(config.Node)
	cfg.Backup.Dir = "backups"
	r.backups(t.TempDir(), cfg, nil)
	if len(r.Findings) == 0 || !strings.Contains(r.Findings[0].Advice(), "restart it if it hangs") {
		t.Errorf("got %+v", r.Findings)
	}
}
