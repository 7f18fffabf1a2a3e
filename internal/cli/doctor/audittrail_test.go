package doctor

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/node/audit/shipping"
)

func TestAuditShipping(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	ago := func(minutes time.Duration) time.Time { return now.Add(-minutes * time.Minute) }
	for name, c := range map[string]struct {
		status shipping.Status
		want   []Level
	}{
		"not set up":      {shipping.Status{Oldest: ago(9000)}, []Level{OK}},
		"all shipped":     {shipping.Status{SetUp: true}, []Level{OK}},
		"the usual delay": {shipping.Status{SetUp: true, Unshipped: ago(5)}, []Level{OK}},
		"never succeeded": {shipping.Status{SetUp: true, Unshipped: ago(1), NeverSucceeded: true}, []Level{Warn}},
		"stopped":         {shipping.Status{SetUp: true, Unshipped: ago(61)}, []Level{Warn}},
		"overtaken":       {shipping.Status{SetUp: true, Unshipped: ago(5), Break: errors.New("deleted")}, []Level{Warn}},
		"a recent break":  {shipping.Status{SetUp: true, Broken: ago(600)}, []Level{Warn}},
		"an old break":    {shipping.Status{SetUp: true, Broken: ago(1500)}, []Level{OK}},
	} {
		var r Report
		r.auditShipping(c.status, now)
		var got []Level
		for _, f := range r.Findings {
			got = append(got, f.Level)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %+v", name, r.Findings)
		}
	}
}

func TestLogThatIsNotShipped(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "audit log")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	warnings := func(cfg config.Audit, want int) []Finding {
		t.Helper()
		var r Report
		cfg.Dir = dir
		r.auditTrail(cfg)
		found := slices.DeleteFunc(slices.Clone(r.Findings), func(f Finding) bool { return f.Level != Warn })
		if len(found) != want || r.Err() != nil {
			t.Fatalf("%+v: want %d warnings and no failure: %+v", cfg, want, r.Findings)
		}
		return found
	}
	warnings(config.Audit{}, 0)
	warnings(config.Audit{RetainAge: config.Duration(time.Hour)}, 1)
	bounded := config.Audit{RetainBytes: new(int64(1 << 30))}
	remedy := warnings(bounded, 1)[0].Advice()

	// The remedy works with unchanged settings.
	marker := filepath.Join(dir, "collected")
	if !strings.Contains(remedy, "`touch '"+marker+"'`") {
		t.Errorf("the remedy does not name the marker: %s", remedy)
	}
	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	warnings(bounded, 0)

	// A new log awaits its first shipment, unless a collector or the setting stands in.
	if err := shipping.Expect(dir); err != nil {
		t.Fatal(err)
	}
	warnings(bounded, 0)
	if err := os.Remove(marker); err != nil {
		t.Fatal(err)
	}
	if remedy = warnings(bounded, 1)[0].Advice(); !strings.Contains(remedy, marker) || !strings.Contains(remedy, "audit.drop_unshipped") {
		t.Errorf("got the remedy %q, want both ways out", remedy)
	}
	warnings(config.Audit{RetainBytes: new(int64(1 << 30)), DropUnshipped: true}, 0)
	if remedy = warnings(config.Audit{DropUnshipped: true}, 1)[0].Advice(); !strings.Contains(remedy, "audit.retain_bytes") {
		t.Errorf("without a limit, got the remedy %q", remedy)
	}

	// The marker does not excuse shipping that fails.
	const begun = `{"version": 1, "folder": "20260301T120000Z-0123abcd", "file": 1}`
	if err := errors.Join(os.WriteFile(marker, nil, 0o600), os.WriteFile(filepath.Join(dir, "shipped", "position.json"), []byte(begun), 0o600)); err != nil {
		t.Fatal(err)
	}
	remedy = warnings(bounded, 1)[0].Advice()

	// A site that has given up shipping for a collector can end the warning by its remedy.
	_, state, _ := strings.Cut(remedy, "and delete ")
	if err := os.RemoveAll(state); err != nil {
		t.Fatalf("%s: %v", remedy, err)
	}
	warnings(bounded, 0)
}

func TestPermissionsForCollector(t *testing.T) {
	const shared = os.ModeSetgid | 0o750
	for name, c := range map[string]struct {
		node, audit, log os.FileMode
		want             Level
	}{
		"private":              {0o700, 0o700, 0o600, OK},
		"shared":               {0o700, shared, 0o640, OK},
		"an older log":         {0o700, shared, 0o600, OK},
		"private again":        {0o700, os.ModeSetgid | 0o700, 0o640, OK},
		"without setgid":       {0o700, 0o750, 0o640, Fail},
		"sticky":               {0o700, shared | os.ModeSticky, 0o640, Fail},
		"a writable directory": {0o700, shared | 0o020, 0o640, Fail},
		"open to all":          {0o700, shared | 0o005, 0o640, Fail},
		"a writable log":       {0o700, shared, 0o660, Fail},
		"the node's directory": {0o710, shared, 0o640, Fail},
	} {
		dir, cfg := t.TempDir(), new(config.Node)
		cfg.Audit.Dir = filepath.Join(dir, "audit")
		log := filepath.Join(cfg.Audit.Dir, audit.FileName(1))
		if err := errors.Join(os.Mkdir(cfg.Audit.Dir, 0o700), os.WriteFile(log, nil, 0o600),
			os.Chmod(log, c.log), os.Chmod(cfg.Audit.Dir, c.audit), os.Chmod(dir, c.node)); err != nil {
			t.Fatal(err)
		}
		var r Report
		r.permissions(dir, cfg)
		if len(r.Findings) != 1 || r.Findings[0].Level != c.want {
			t.Errorf("%s: want %s: %+v", name, c.want, r.Findings)
		}
	}
}
