package audit

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/testtier"
)

// skewedLogs returns two logs of so many requests, one a second. The clock of n2 is an hour ahead.
// It lacks the last request but one, and describes the first differently.
func skewedLogs(t *testing.T, requests int, start time.Time) (files []string) {
	t.Helper()
	for skew, node := range []string{"n1", "n2"} {
		var text []byte
		prev, seq := first, uint64(0)
		for i := range requests {
			l := request(i)
			if node == "n2" && i == requests-2 {
				continue
			}
			if node == "n2" && i == 0 {
				l.Items++
			}
			seq++
			l.Seq, l.Node, l.Prev = seq, node, prev
			l.Time = start.Add(time.Duration(i+3600*skew) * time.Second).Format(time.RFC3339Nano)
			b := l.appendJSON(nil)
			prev = hashLine(b)
			text = append(append(text, b...), '\n')
		}
		name := fileName(t.TempDir(), 1)
		if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
		files = append(files, name)
	}
	return files
}

var logsStart = time.Date(2026, 3, 1, 12, 0, 0, 5e8, time.UTC)

func TestComparisonStreams(t *testing.T) {
	testtier.Slow(t)
	files := skewedLogs(t, 10000, logsStart)
	entries := newSpool(files)
	defer entries.close()
	if _, err := verifyFiles(files, "", entries.add); err != nil {
		t.Fatal(err)
	}
	if entries.pages == 0 || slices.ContainsFunc(entries.partitions, func(p partition) bool { return len(p.rest) >= pageSize }) {
		t.Error("full pages stay in memory")
	}
	temp := t.TempDir()
	for _, dir := range []string{temp, filepath.Join(temp, "missing")} {
		t.Setenv("TMPDIR", dir)
		r, err := Verify(files, map[int]string{1: "n1", 2: "n2"})
		if err != nil || len(r.Notes) != 2 || !strings.Contains(r.Notes[1], "missing from the log of n2") || !strings.Contains(r.Notes[0], "of 4 items") {
			t.Errorf("%s: %+v, %v", dir, r, err)
		}
	}
	if left, _ := os.ReadDir(temp); len(left) > 0 {
		t.Error("a temporary file is left")
	}
}

func TestEarlierEntriesAreHashedButNotParsed(t *testing.T) {
	files := skewedLogs(t, 10, logsStart)[:1]
	since := logsStart.Add(8 * time.Second).In(time.FixedZone("", 7200))
	var parsed []uint64
	if _, err := verifyFiles(files, newCutoff(since), func(l *Line) { parsed = append(parsed, l.Seq) }); err != nil || !slices.Equal(parsed, []uint64{1, 9, 10, 8}) { // the last earlier read names nodes
		t.Fatal(parsed, err)
	}
	text, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	for at := bytes.Index(text, []byte(`{"seq":3`)); at < bytes.Index(text, []byte(`{"seq":4`)); at++ {
		altered := bytes.Clone(text)
		altered[at] ^= 1
		if err := os.WriteFile(files[0], altered, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := verifyFiles(files, newCutoff(since), nil); err == nil {
			t.Errorf("a change of byte %d passes", at)
		}
	}
}
