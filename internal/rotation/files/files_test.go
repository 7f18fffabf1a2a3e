package files

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/taetest"
	"github.com/tae/tae/volume"
)

// outdated returns a layered object of an old epoch, without a trailer.
func outdated(t *testing.T) (*client.Keyset, []byte) {
	cluster := taetest.NewCluster(t, 3, 2)
	k, err := cluster.Client("app", client.WithFileFormat(2)).Keyset("default").WithMode("layered")
	if err != nil {
		t.Fatal(err)
	}
	var object bytes.Buffer
	if err := k.EncryptWriter(t.Context(), &object, nil).Close(); err != nil {
		t.Fatal(err)
	}
	cluster.Rotate("default")
	return k, object.Bytes()
}

func tree(t *testing.T, files map[string][]byte) string {
	dir := t.TempDir()
	for name, data := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	rotatetest.BackdateObjects(t, dir)
	return dir
}

type allowAll struct{}

func (allowAll) CheckDatabase(string) error { return nil }
func (allowAll) CheckFile(string) error     { return nil }

// throughRanges rotates as a queue does, with one file in each range.
func throughRanges(t *testing.T, k *client.Keyset, target rotation.Target, submitter, worker rotation.Options) *rotation.Report {
	var ranges []rotation.Range
	report, err := rotation.Divide(t.Context(), k, target, submitter, 1, func(r rotation.Range) error {
		ranges = append(ranges, r)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range ranges {
		part, err := Source{}.OpenRange(t.Context(), r, allowAll{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		done, err := rotation.Run(t.Context(), k, part, worker)
		if err != nil {
			t.Fatal(err)
		}
		report.Add(done.Tally)
	}
	return report
}

func TestVolumesShareTheLookupOfThePass(t *testing.T) {
	cluster, dir := taetest.NewCluster(t, 3, 2), t.TempDir()
	k := cluster.Client("app").Keyset("default")
	for _, name := range []string{"a.vol", "b.vol"} {
		if err := volume.Create(t.Context(), k, filepath.Join(dir, name), volume.CreateOptions{Size: 1 << 20}); err != nil {
			t.Fatal(err)
		}
	}
	target, err := Source{}.OpenPaths(dir)
	if err != nil {
		t.Fatal(err)
	}
	stopNodes := func(rotation.Result) error { // a second lookup would fail
		cluster.Stop(1)
		cluster.Stop(2)
		return nil
	}
	report, err := rotation.Run(t.Context(), k, target, rotation.Options{OnResult: stopNodes})
	if err != nil || report.Current != 2 {
		t.Errorf("got %+v, %v; want 2 current volumes", report.Tally, err)
	}
}

func TestExcludedPathsAreReportedAndLeftAlone(t *testing.T) {
	k, object := outdated(t)
	for _, queued := range []bool{false, true} {
		const stale = "cache/.b.1.rotation.tmp"
		dir := tree(t, map[string][]byte{"a": object, "cache/b": object, stale: nil, "d/c.old": object, "d/e.gz": {0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3}})
		target, err := Source{Exclude: []string{"cache", "*.old", "d/*.gz", "typo"}}.Open(t.Context(), dir, nil)
		if err != nil {
			t.Fatal(err)
		}
		var o rotation.Options
		var warnings []string
		o.Warn = func(err error) { warnings = append(warnings, err.Error()) }
		var report *rotation.Report
		if queued {
			report = throughRanges(t, k, target, o, o)
		} else if report, err = rotation.Run(t.Context(), k, target, o); err != nil {
			t.Fatal(err)
		}
		want := []string{"excluded directory cache", "excluded file d/c.old", "excluded file d/e.gz"}
		if report.Moved != 1 || len(report.Skipped) != 0 || !slices.Equal(report.NotCovered, want) {
			t.Errorf("queued %t: %+v", queued, report)
		}
		if len(warnings) != 4 || !strings.Contains(warnings[3], `"typo" matches nothing`) {
			t.Errorf("queued %t: warnings %q", queued, warnings)
		}
		if _, err := os.Stat(filepath.Join(dir, stale)); err != nil {
			t.Errorf("an excluded directory was swept: %v", err)
		}
	}
}

func TestFirstPartNeedsTheDeclarationOfSubmitterAndWorker(t *testing.T) {
	k, object := outdated(t)
	target, err := Source{}.OpenPaths(tree(t, map[string][]byte{"xaa": object, "xab": []byte("notes")}))
	if err != nil {
		t.Fatal(err)
	}
	var plain, declared rotation.Options
	declared.Complete = func(string) bool { return true }
	for i, o := range [][2]rotation.Options{{plain, declared}, {declared, plain}} {
		if r := throughRanges(t, k, target, o[0], o[1]); r.Moved != 0 || r.FirstParts() != 1 {
			t.Errorf("case %d: %+v", i, r)
		}
	}
	if r := throughRanges(t, k, target, declared, declared); r.Moved != 1 {
		t.Errorf("declared by both: %+v", r)
	}
}

func TestTimesOfVolumesAndRanges(t *testing.T) {
	longAgo := time.Unix(1e9, 0)
	for _, newTimes := range []bool{false, true} {
		cluster := taetest.NewCluster(t, 3, 2)
		k := cluster.Client("app").Keyset("default")
		dir := tree(t, map[string][]byte{"object": rotatetest.Encrypt(t, k, "pipe", nil, nil)})
		must.Succeed(t, volume.Create(t.Context(), k, filepath.Join(dir, "volume"), volume.CreateOptions{Size: 1 << 20}))
		paths := []string{filepath.Join(dir, "object"), filepath.Join(dir, "volume")}
		for _, path := range paths {
			must.Succeed(t, os.Chtimes(path, time.Time{}, longAgo))
		}
		cluster.Rotate("default")

		target, err := Source{NewTimes: newTimes}.OpenPaths(dir)
		must.Succeed(t, err)
		if r := throughRanges(t, k, target, rotation.Options{}, rotation.Options{}); r.Moved != 2 {
			t.Fatalf("got %+v, want 2 moved", r.Tally)
		}

		for _, path := range paths {
			info, err := os.Stat(path)
			must.Succeed(t, err)
			keptAge := info.ModTime().Equal(longAgo.Add(4 * time.Second))
			isNew := time.Since(info.ModTime()) < time.Hour
			if keptAge == newTimes || isNew != newTimes {
				t.Errorf("new times %t: %s has the time %v", newTimes, path, info.ModTime())
			}
		}
	}
}
