package inventory

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/storereport"
)

const fixture = "testdata/stores-v1.yaml"

func TestFrozenInventory(t *testing.T) {
	want := &Inventory{Version: 1, Keyset: "orders", Transient: []string{"ci"}, Stores: []Store{
		{Name: "invoices", Path: "/var/invoices", Writers: []string{"billing", "shop"}, AllowSkipped: true},
		{Name: "disk", Path: "testdata/disk.vol", Writers: []string{"vm"}},
		{Name: "shop", DB: "env:SHOP_DB", Exclude: []string{"log.*"}, FireTriggers: true, DBTimeout: config.Duration(2 * time.Minute)},
		{Name: "cards", DB: "sqlite:testdata/app.db", Table: "cards", Key: []string{"id"}, Column: []string{"number"}},
		{Name: "backups", S3: "s3://backups/daily/", Endpoint: "http://127.0.0.1:8333", Region: "eu-west-1", InstanceRole: true,
			Unconditional: true, NoACL: true, Concurrency: 4, WaitUploads: new(config.Duration), MayBeEmpty: true},
	}}
	want.file, _ = filepath.Abs(fixture)
	if got, err := Load(fixture); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := Load("../../../configs/stores.yaml"); err != nil {
		t.Error(err)
	}
}

func loadText(t *testing.T, dir, text string) (*Inventory, error) {
	file := filepath.Join(dir, "stores.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(file)
}

func TestInvalidInventories(t *testing.T) {
	with := func(stores string) string { return "version: 1\nkeyset: k\nstores: [" + stores + "]" }
	many := func(count, writers int) (list string) {
		for i := range count {
			list += fmt.Sprintf("{name: s%d, path: p, writers: [%s]},", i, strings.Repeat("a-rather-long-client-name,", writers))
		}
		return with(list)
	}
	for _, c := range [][2]string{
		{"keyset: k", "version: missing"},
		{"version: 2", "version: 2 is not supported"},
		{"version: 1", "keyset: missing"},
		{with(""), "has 0 entries"},
		{many(257, 0), "has 257 entries"},
		{many(256, 8), "split the inventory"},
		{with("{path: p}"), "stores[0].name"},
		{with("{name: a, pth: p}"), `unknown setting "pth"`},
		{with("{name: a}"), "exactly one of"},
		{with("{name: a, gone: false}"), "exactly one of"},
		{with("{name: a, gone: true, path: p}"), "gone: give only name and writers"},
		{with("{name: a, gone: true, may_be_empty: true}"), "gone: give only name and writers"},
		{with(`{name: a, gone: true, writers: "x, y"}`), "writers[0]"},
		{with("{name: a, path: p, db: d}"), "exactly one of"},
		{with("{name: a, path: p}, {name: a, path: q}"), "already used"},
		{with("{name: a, s3: b, exclude: x}"), "exclude: requires path or db"},
		{with(`{name: a, path: p, exclude: [""]}`), "exclude: a pattern is empty"},
		{with(`{name: a, db: d, complete: ["/"]}`), "complete: a pattern is empty"},
		{with("{name: a, db: d, no_acl: true}"), "no_acl: requires s3"},
		{with("{name: a, s3: b, new_times: true}"), "new_times: requires path"},
		{with("{name: a, db: d, table: t, column: [x, y]}"), "one column"},
		{with(`{name: a, path: p, writers: "x, y"}`), "writers[0]"},
		{with(`{name: a, path: "postgres://u:hunter2@h/d"}`), "is a URL"},
		{with(`{name: a, s3: "s3://u:hunter2/x@b"}`), "credentials"},
		{with(`{name: a, s3: "s3://b", endpoint: "http://u:hunter2@h"}`), "credentials"},
	} {
		_, err := loadText(t, t.TempDir(), c[0])
		if !errors.Is(err, config.ErrConfig) || !strings.Contains(err.Error(), c[1]) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.100s: %v, want %s", c[0], err, c[1])
		}
	}
}

func TestMergeResponses(t *testing.T) {
	nodes := []Node{
		{Error: "down"},
		{response: storereport.Response{Unknown: []string{"removed", "typo"}, Unaccounted: []string{"b"}}},
		{response: storereport.Response{Unknown: []string{"typo"}, Unaccounted: []string{"a", "b"}}},
		{Error: "down"},
	}
	d := merge(nodes, 3)
	if !slices.Equal(d.Unknown, []string{"typo"}) || !slices.Equal(d.Unaccounted, []string{"a", "b"}) || !d.WritersChecked {
		t.Errorf("%+v", d)
	}
	if merge(nodes, 2).WritersChecked {
		t.Error("the two missing nodes are a quorum, whose writers nobody else has seen")
	}
}

func FuzzInventory(f *testing.F) {
	seed, err := os.ReadFile(fixture)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(string(seed))
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, text string) {
		inv, err := loadText(t, dir, text)
		if err != nil {
			if !errors.Is(err, config.ErrConfig) {
				t.Fatal(err)
			}
			return
		}
		if len(inv.Stores) == 0 || slices.ContainsFunc(inv.Stores, func(s Store) bool { return s.Name == "" || s.Path+s.DB+s.S3 == "" }) {
			t.Fatalf("accepted %+v", inv)
		}
	})
}
