package vaultcheck

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/rotation/files"
	"github.com/tae/tae/internal/rotation/inventory"
	"github.com/tae/tae/internal/rotation/s3"
	"github.com/tae/tae/internal/rotation/sql"
	"github.com/tae/tae/internal/sdk/storemeta"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/protocol"
)

func TestMain(m *testing.M) {
	s3test.IsolateEnvironment()
	os.Exit(m.Run())
}

var (
	vaults = "vault:v1:" + strings.Repeat("ab+/", 11)
	taes   = "vault:v1:" + base64.StdEncoding.EncodeToString([]byte(protocol.Magic+strings.Repeat("\x01", 200)))
)

const (
	gzipped    = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\xcb\xc8\xe4\x02\x00\x7a\x7a\x6f\xed\x03\x00\x00\x00"
	compressed = "compressed, not searched"
)

// expect runs a check, and requires these findings.
func expect(t *testing.T, run func(*Check) error, want ...Finding) Counts {
	t.Helper()
	var got []Finding
	c := &Check{OnFinding: func(f Finding) error { got = append(got, f); return nil }, Warn: func(error) {}}
	must.Succeed(t, run(c))
	if !slices.Equal(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	return c.Counts()
}

func at(t *testing.T, source rotation.Source, location string) func(*Check) error {
	return func(c *Check) error {
		return c.Location(t.Context(), func(ctx context.Context, warn func(error)) (rotation.Target, error) {
			return source.Open(ctx, location, warn)
		})
	}
}

func directory(t *testing.T, contents map[string]string) string {
	dir := t.TempDir()
	for name, content := range contents {
		must.Succeed(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	return dir
}

func headerList(t *testing.T) string {
	target, err := files.Source{}.OpenPaths(directory(t, map[string]string{"a": vaults}))
	must.Succeed(t, err)
	var list strings.Builder
	_, err = rotation.ListHeaders(t.Context(), &list, target, rotation.Options{})
	must.Succeed(t, err)
	return list.String()
}

func TestDirectory(t *testing.T) {
	dir := directory(t, map[string]string{
		"a.yaml": "a: " + vaults + "\nb: " + taes + "\nc: " + vaults, "b.db": "\x00" + vaults + gzipped, "c.br": "anything", "d.headers": headerList(t),
		"clean": taes, "empty.br": "", "object.br": protocol.Magic + "\x01 and so on",
	})
	got := expect(t, at(t, files.Source{}, dir),
		Finding{Name: "a.yaml", State: Found, Values: 2},
		Finding{Name: "b.db", State: Found, Values: 1},
		Finding{Name: "b.db", State: NotExamined, Reason: compressed},
		Finding{Name: "c.br", State: NotExamined, Reason: compressed},
		Finding{Name: "d.headers", State: NotExamined, Reason: storemeta.ReasonHeaderList})
	if want := (Counts{Searched: 7, Values: 3, NotExamined: 3}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}

	// Unlike a rotation, it does not expect a file that is named to be an object.
	expect(t, at(t, files.Source{}, filepath.Join(dir, "empty.br")))
}

func TestTemporaryFileIsNotPassedOver(t *testing.T) {
	const name = ".secrets.yaml.20260101.tmp"
	dir := directory(t, map[string]string{name: vaults})
	expect(t, at(t, files.Source{}, dir), Finding{Name: name, State: NotExamined, Reason: "named like an unfinished output of tae-client; delete it, or check it by its name"})
	expect(t, at(t, files.Source{}, filepath.Join(dir, name)), Finding{Name: filepath.Join(dir, name), State: Found, Values: 1})
}

func TestEmptyLocationIsNotExamined(t *testing.T) {
	dir := t.TempDir()
	must.Succeed(t, os.Mkdir(filepath.Join(dir, "mount point"), 0o700))
	expect(t, at(t, files.Source{}, dir), Finding{Name: dir, State: NotExamined, Reason: reasonEmpty})
}

func TestDatabase(t *testing.T) {
	url := sqltest.SQLite(t)
	db := sqltest.Open(t, url)
	sqltest.Exec(t, db, `CREATE TABLE "a[1]" (id INTEGER PRIMARY KEY, "b[2]" TEXT, data BLOB)`)
	sqltest.Exec(t, db, `INSERT INTO "a[1]" VALUES (1, $1, NULL), (2, $2, $3), (3, $4, $3), (4, 'prose', NULL)`, taes, vaults+" "+vaults, []byte(gzipped), vaults)
	sqltest.Exec(t, db, `CREATE TABLE lookup (card TEXT PRIMARY KEY)`)
	sqltest.Exec(t, db, `INSERT INTO lookup VALUES ($1)`, vaults)

	got := expect(t, at(t, sql.Source{}, url),
		Finding{Name: "a[1].b[2]", State: Found, Values: 3, Rows: 2, FirstRow: "2"},
		Finding{Name: "a[1].data", State: NotExamined, Reason: compressed, Rows: 2, FirstRow: "2"},
		Finding{Name: "lookup.card", State: Found, Values: 1, Rows: 1}) // its key is a value
	if want := (Counts{Searched: 7, Values: 4, NotExamined: 2}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}

	expect(t, at(t, sql.Source{Table: "a[1]", Columns: []string{"b[2]"}}, url), Finding{Name: "a[1].b[2]", State: Found, Values: 3, Rows: 2, FirstRow: "2"})
}

func TestBucket(t *testing.T) {
	server := s3test.StartFake(t)
	server.Set("a", []byte(protocol.Magic+"\x01"), http.Header{"X-Amz-Meta-Key": {vaults}})
	server.Set("b", []byte("deflated"), http.Header{"Content-Encoding": {"br"}})
	server.Set("c", []byte(strings.Repeat(" ", 1<<20)+vaults), http.Header{})
	server.Set("d", []byte(taes), http.Header{})
	server.Set("e", []byte(vaults), http.Header{"X-Amz-Storage-Class": {"DEEP_ARCHIVE"}})
	expect(t, at(t, s3.Source{Endpoint: server.Endpoint}, "s3://"+s3test.Bucket),
		Finding{Name: "a", State: Found, Values: 1},
		Finding{Name: "b", State: NotExamined, Reason: "compressed by its Content-Encoding, not searched"},
		Finding{Name: "c", State: Found, Values: 1},
		Finding{Name: "e", State: NotExamined, Reason: storemeta.ReasonArchived})
}

func TestMetadataOfArchivedObject(t *testing.T) {
	server := s3test.StartFake(t)
	check := at(t, s3.Source{Endpoint: server.Endpoint}, "s3://"+s3test.Bucket)
	for _, record := range [][]string{nil, {"v1 another 1 1 end"}} {
		server.Set("a", []byte("x"), http.Header{"X-Amz-Storage-Class": {"DEEP_ARCHIVE"}, "X-Amz-Meta-Key": {vaults}, "X-Amz-Meta-Tae-Epochs": record})
		expect(t, check, Finding{Name: "a", State: Found, Values: 1}, Finding{Name: "a", State: NotExamined, Reason: storemeta.ReasonArchived})
	}

	server.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		if r.Method == http.MethodHead && s3test.Key(r) == "a" {
			w.WriteHeader(http.StatusBadRequest)
		} else {
			next(w, r)
		}
	})
	expect(t, check, Finding{Name: "a", State: Failed, Reason: `reading its metadata: the server responded "400 Bad Request"`})
}

func TestInventory(t *testing.T) {
	dir := directory(t, map[string]string{"files/a.gz": gzipped, "last/a": vaults, "list": headerList(t), "stores.yaml": `version: 1
keyset: orders
stores:
  - {name: files, path: files, allow_skipped: true}
  - {name: spool, path: spool, may_be_empty: true}
  - {name: party, headers: list}
  - {name: missing, path: missing}
  - {name: last, path: last}
`})
	must.Succeed(t, os.Mkdir(filepath.Join(dir, "spool"), 0o700))
	inv, err := inventory.Load(filepath.Join(dir, "stores.yaml"))
	must.Succeed(t, err)
	_, missing := os.Stat(inv.Stores[3].Path)

	expect(t, func(c *Check) error { return c.Inventory(t.Context(), inv) },
		Finding{Store: "files", Name: "a.gz", State: NotExamined, Reason: compressed},
		Finding{Store: "party", Name: inv.Stores[2].Headers, State: NotExamined, Reason: storemeta.ReasonHeaderList},
		Finding{Store: "missing", State: Failed, Reason: missing.Error()},
		Finding{Store: "last", Name: "a", State: Found, Values: 1})
}

func TestFailedOutputEndsTheCheck(t *testing.T) {
	calls := 0
	c := &Check{OnFinding: func(Finding) error { calls++; return os.ErrClosed }}
	err := at(t, files.Source{}, directory(t, map[string]string{"a": vaults, "b": vaults}))(c)
	if err == nil || err.Error() != os.ErrClosed.Error() || calls != 1 {
		t.Errorf("got %v after %d findings, want the error of the first", err, calls)
	}
}

func TestFindingsDoNotGrowWithRows(t *testing.T) {
	var list columnFindings
	for row := range 1000 {
		list.add("t.c", fmt.Sprint(row), Finding{State: Found, Values: 2})
		list.add("t.c", fmt.Sprint(row), Finding{State: Failed, Reason: fmt.Sprint("error in row ", row)})
	}
	want := columnFindings{
		{Name: "t.c", State: Found, Values: 2000, Rows: 1000, FirstRow: "0"},
		{Name: "t.c", State: Failed, Reason: "error in row 0", Rows: 1000, FirstRow: "0"},
	}
	if !slices.Equal(list, want) {
		t.Errorf("got %+v, want %+v", list, want)
	}
}

func TestVerdict(t *testing.T) {
	for _, c := range []struct {
		counts                 Counts
		finished, allowSkipped bool
		want                   Verdict
	}{
		{Counts{Searched: 1}, true, false, Clean},
		{Counts{Searched: 1}, false, true, Incomplete},
		{Counts{Values: 1}, true, true, NeedsVault},
		{Counts{Values: 1, Failed: 1}, false, false, NeedsVault},
		{Counts{NotExamined: 1}, true, false, Unexamined},
		{Counts{NotExamined: 1}, true, true, Clean},
		{Counts{Failed: 1}, true, true, Incomplete},
	} {
		if got := c.counts.Verdict(c.finished, c.allowSkipped); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
