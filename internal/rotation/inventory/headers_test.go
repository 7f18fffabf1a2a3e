package inventory

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/liveclient"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/sdk/tokenlist"
)

// headerList returns the list of one object, as if it had begun at a given time.
func headerList(t *testing.T, object []byte, began time.Time) []byte {
	var b bytes.Buffer
	s, w := new(client.MemoryStore), tokenlist.NewHeaderWriter(&b, began)
	s.Put("o", object)
	for _, err := range client.ListHeaders(inner.WithHeaderWriter(t.Context(), w), nil, s, client.RotateOptions{}) {
		check(t, err)
	}
	check(t, w.Finish(nil))
	return b.Bytes()
}

const headerInventory = "version: 1\nkeyset: default\nstores: [{name: remote, headers: remote.headers, writers: [app]}]"

func TestHeaderListInInventory(t *testing.T) {
	c, old := oldObject(t)
	current, err := c.Keyset("default").Encrypt(t.Context(), nil, nil)
	check(t, err)
	dir, now := t.TempDir(), time.Now()
	file, hourAgo := filepath.Join(dir, "remote.headers"), now.Add(-time.Hour).Truncate(time.Second)
	inv, err := loadText(t, dir, headerInventory)
	check(t, err)
	whole := headerList(t, current, hourAgo)
	for _, test := range []struct {
		name    string
		list    []byte
		arrived time.Time
		want    storereport.Verdict
		problem string
	}{
		{"rotated", whole, now, storereport.Clean, ""},
		{"a fast clock", headerList(t, current, now.Add(time.Minute)), hourAgo, storereport.Clean, ""},
		{"not rotated", headerList(t, old, hourAgo), now, storereport.LeftBehind, "1 left behind"},
		{"no objects", headerList(t, []byte("text"), hourAgo), now, storereport.Empty, "empty"},
		{"incomplete", whole[:len(whole)-1], now, storereport.Failed, "is incomplete"},
		{"from the future", headerList(t, current, now.Add(time.Hour)), now, storereport.Failed, "compare the clocks"},
	} {
		check(t, os.WriteFile(file, test.list, 0o600))
		check(t, os.Chtimes(file, test.arrived, test.arrived))
		summary, err := inv.Run(t.Context(), c, Options{})
		check(t, err)
		if got := summary.Stores[0]; got.Verdict != test.want || !strings.Contains(got.Error, test.problem) {
			t.Errorf("%s: got %s: %s; want %s: %s", test.name, got.Verdict, got.Error, test.want, test.problem)
		}
		if test.want == storereport.Clean && !summary.Began.Equal(hourAgo) {
			t.Errorf("%s: the report is dated %v, want %v", test.name, summary.Began, hourAgo)
		}
	}
	for _, option := range []string{"path: x", "exclude: [x]", "complete: [x]"} {
		if _, err := loadText(t, dir, strings.Replace(headerInventory, "writers: [app]", option, 1)); err == nil {
			t.Errorf("headers was accepted with %s", option)
		}
	}
}

func TestWatcherNoticesNewHeaderList(t *testing.T) {
	c, object := oldObject(t)
	dir, passes := t.TempDir(), 0
	w := Watcher{File: filepath.Join(dir, "stores.yaml"), Client: liveclient.New(c), Interval: time.Hour, Log: slog.New(slog.DiscardHandler)}
	w.OnPass = func(*Summary) { passes++ }
	check(t, os.WriteFile(w.File, []byte(headerInventory), 0o600))
	step := func(want int) {
		t.Helper()
		w.next = time.Now().Add(time.Hour)
		check(t, w.step(t.Context(), c))
		if passes != want {
			t.Fatalf("got %d passes, want %d", passes, want)
		}
	}
	step(1)
	step(1)
	check(t, os.WriteFile(filepath.Join(dir, "remote.headers"), headerList(t, object, time.Now()), 0o600))
	step(2)
	step(2)
}
