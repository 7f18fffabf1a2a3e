package doctor

import (
	"errors"
	"os"
	"testing"
)

func TestClientFilesThatTheirOwnerCannotRead(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to another user")
	}
	t.Cleanup(func() { effectiveUser = os.Geteuid })
	const app, root = 54321, 0
	type file struct {
		owner int
		mode  os.FileMode
	}
	for name, c := range map[string]struct {
		settings, key file
		runsAs        int
		warns         bool
	}{
		"the guide's files":     {file{app, 0o600}, file{app, 0o600}, root, false},
		"a key from sudo":       {file{app, 0o600}, file{root, 0o600}, root, true},
		"root's, but readable":  {file{app, 0o600}, file{root, 0o644}, root, false},
		"a pod's fsGroup":       {file{app, 0o600}, file{root, 0o440}, app, false},
		"settings of root only": {file{root, 0o644}, file{app, 0o600}, root, false},
	} {
		effectiveUser = func() int { return c.runsAs }
		t.Chdir(t.TempDir())
		for name, f := range map[string]file{"client.yaml": c.settings, "client.key": c.key} {
			if err := errors.Join(os.WriteFile(name, nil, 0o600), os.Chmod(name, f.mode), os.Chown(name, f.owner, f.owner)); err != nil {
				t.Fatal(err)
			}
		}
		var r Report
		r.readableByOwner("client.yaml", "client.key")
		warns := len(r.Findings) == 1 && r.Findings[0].Level == Warn && r.Findings[0].Advice() == "chown 54321 client.key"
		if warns != c.warns || !warns && len(r.Findings) > 0 {
			t.Errorf("%s: got %+v", name, r.Findings)
		}
	}
}
