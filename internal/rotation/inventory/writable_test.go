package inventory

import (
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// onlyWritable stands in for a unit's ReadWritePaths.
func onlyWritable(t *testing.T, paths ...string) {
	original := checkWritable
	t.Cleanup(func() { checkWritable = original })
	checkWritable = func(path string) error {
		given, _ := os.Stat(path)
		if slices.ContainsFunc(paths, func(listed string) bool {
			info, err := os.Stat(listed)
			return err == nil && os.SameFile(given, info)
		}) {
			return nil
		}
		return syscall.EROFS
	}
}

func TestUnwritableStores(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("SHOP_DB", "sqlite:data/file")
	check(t, errors.Join(os.MkdirAll("data/2026/03", 0o700), os.WriteFile("data/file", nil, 0o600)))
	for name, c := range map[string]struct {
		store    Store
		writable string
		warnings int
	}{
		"a listed directory":       {Store{Path: "data"}, "data", 0},
		"a forgotten directory":    {Store{Path: "data"}, "other", 1},
		"objects further down":     {Store{Path: "data"}, "data/2026/03", 0},
		"a listed volume":          {Store{Path: "data/file"}, "data/file", 0},
		"a file to be replaced":    {Store{Path: "data/file"}, "data", 0},
		"a forgotten database":     {Store{DB: "sqlite:data/file"}, "other", 1},
		"a listed database":        {Store{DB: "sqlite:data/file"}, "data data/file", 0},
		"no room for its journal":  {Store{DB: "sqlite:data/file"}, "data/file", 1},
		"another user's database":  {Store{DB: "sqlite:data/file"}, "data", 1},
		"a database in a variable": {Store{DB: "env:SHOP_DB"}, "other", 1},
		"a database on a server":   {Store{DB: "postgres://localhost/shop"}, "other", 0},
	} {
		onlyWritable(t, strings.Fields(c.writable)...)
		var warnings []error
		v := visit{store: &c.store}
		v.options.Warn = func(err error) { warnings = append(warnings, err) }
		v.warnIfUnwritable()
		if len(warnings) != c.warnings {
			t.Errorf("%s: got %v, want %d warnings", name, warnings, c.warnings)
		}
	}
}

func TestPassWarnsOfUnwritableStoreBeforeItMustWrite(t *testing.T) {
	s := newTenants(t, tenantCluster(t), "tenant", 2, 2)
	onlyWritable(t)
	for checkOnly, want := range map[bool]int{false: 1, true: 0} {
		var warnings string
		o := Options{CheckOnly: checkOnly}
		o.Warn = func(err error) { warnings += err.Error() }
		all, err := s.inv.RunAll(t.Context(), s.Client("app"), o)
		check(t, err)
		if !all.Clean() || strings.Count(warnings, "ReadWritePaths") != want {
			t.Errorf("CheckOnly %v: got the warnings %q, want %d and a clean pass", checkOnly, warnings, want)
		}
	}
}
