package app

import (
	"os"
	"testing"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/testing/must"
)

func TestPrefixOfANewTreeEndsItsLastWord(t *testing.T) {
	t.Chdir(t.TempDir())
	must.Succeed(t, os.MkdirAll("tree/empty", 0o700))
	must.Succeed(t, os.MkdirAll("tree/2026", 0o700))
	must.Succeed(t, os.WriteFile("tree/2026/a.tae", nil, 0o600))
	must.Succeed(t, os.MkdirAll("disk/lost+found", 0o700))
	must.Succeed(t, os.WriteFile("disk/.DS_Store", nil, 0o600))
	for _, c := range []struct {
		prefix, dir    string
		fromName       bool
		code, warnings int
	}{
		{"customer-1", "missing", true, exit.Usage, 0},
		{"shop", "tree/empty", true, exit.Usage, 0},
		{"shop", "disk", true, exit.Usage, 0},
		{"caf\u00e9", "missing", true, exit.Usage, 0},
		{"cafe\u0301", "missing", true, exit.Usage, 0},
		{"customer-1", "tree", true, exit.OK, 1},
		{"customer-1", "missing", false, exit.OK, 0},
		{"customer-1/", "missing", true, exit.OK, 0},
		{"customer-1\n", "missing", true, exit.OK, 0},
		{"", "missing", true, exit.OK, 0},
	} {
		warnings := 0
		flags := AADFlags{FromName: c.fromName}
		err := flags.CheckPrefix([]byte(c.prefix), c.dir, func(error) { warnings++ })
		if exit.Code(err) != c.code || warnings != c.warnings {
			t.Errorf("%+v: got %v and %d warnings", c, err, warnings)
		}
	}
}
