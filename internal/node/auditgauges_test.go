package node

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node/audit"
)

func TestAuditGauges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, dir := NewMetrics("test"), t.TempDir()
		log, err := audit.OpenWith(dir, "n1", audit.Options{RetainBytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		m.WatchAuditLog(dir, log.Bound())
		info, err := os.Stat(filepath.Join(dir, audit.FileName(1)))
		if err != nil {
			t.Fatal(err)
		}
		want := map[string]float64{"oldest_entry_timestamp_seconds": float64(time.Now().Unix()), "growth_left_bytes": float64(5<<18 - info.Size())}
		check := func() {
			t.Helper()
			families, err := m.registry.Gather()
			got := map[string]float64{}
			for _, f := range families {
				if name, ok := strings.CutPrefix(f.GetName(), "tae_audit_"); ok && f.Metric[0].Gauge != nil {
					got[name] = f.Metric[0].Gauge.GetValue()
				}
			}
			if err != nil || !maps.Equal(got, want) {
				t.Errorf("got %v, %v; want %v", got, err, want)
			}
		}
		check()
		if err := os.Mkdir(filepath.Join(dir, "shipped"), 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		want["unshipped_seconds"], want["shipping_gap"] = 60, 0
		check()
	})
}
