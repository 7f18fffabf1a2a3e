package queue

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAllowlistOfDatabases(t *testing.T) {
	const tls = "?sslmode=verify-full"
	t.Setenv("QUEUE_DB", "postgres://rotator:hunter2@db/queue"+tls)
	t.Setenv("APP_DB", "postgres://app:hunter2@db/app"+tls)
	t.Setenv("OTHER_DB", "postgres://app:hunter2@other/app"+tls)
	var list Allowlist
	if err := errors.Join(list.Add("env:QUEUE_DB"), list.Add("postgres://second:5433")); err != nil {
		t.Fatal(err)
	}
	for location, want := range map[string]bool{
		"env:APP_DB":                                   true,
		"postgresql://app@db/app" + tls:                true,
		"postgres://db" + tls + "&dbname=app":          true,
		"postgres://app@second:5433/app":               true,
		"":                                             false,
		"env:OTHER_DB":                                 false,
		"sqlite:app.db":                                false,
		"postgres://db/app":                            false,
		"postgres:///app" + tls:                        false,
		"postgres://db:5433/app" + tls:                 false,
		"postgres://db,other/app" + tls:                false,
		"postgres://db@other/app" + tls:                false,
		"postgres://a@other,@db/app" + tls:             false,
		"postgres://db/app%00options%00x" + tls:        false,
		"postgres://db" + tls + "&user=@other":         false,
		"postgres://db/app" + tls + "&h%6fst=other":    false,
		"postgres://db/app" + tls + "&service=other":   false,
		"postgres://db/app" + tls + "&sslmode=disable": false,
	} {
		if err := list.CheckDatabase(location); (err == nil) != want || err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v; want allowed: %v", location, err, want)
		}
	}
	for _, store := range []string{"", "s3://bucket", "postgres://app:hunter2@db", "mysql://app:hunter2@db", "missing"} {
		if err := list.Add(store); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("Add(%q): %v", store, err)
		}
	}
}

func TestAllowlistOfFiles(t *testing.T) {
	var list Allowlist
	dir := filepath.Join(t.TempDir(), "data")
	if err := errors.Join(os.Symlink(t.TempDir(), dir), os.Symlink(t.TempDir(), filepath.Join(dir, "out")), list.Add(dir)); err != nil {
		t.Fatal(err)
	}
	for suffix, want := range map[string]bool{"/a": true, "/deleted/a": true, "2/a": false, "/../a": false, "/out/a": false, "/out/../a": false} {
		if err := list.CheckFile(dir + filepath.FromSlash(suffix)); (err == nil) != want {
			t.Errorf("%s: %v; want allowed: %v", suffix, err, want)
		}
	}
	if err := list.CheckDatabase("sqlite:" + filepath.Join(dir, "app.db")); err != nil {
		t.Error(err)
	}
}
