package plaininput

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/testing/must"
)

// destination returns a file with that content. "absent" is not created.
func destination(t *testing.T, name, content string, overwrite bool) Destination {
	path := filepath.Join(t.TempDir(), name)
	if name != "absent" {
		must.Succeed(t, os.WriteFile(path, []byte(content), 0o600))
	}
	return Destination{Name: path, Overwrite: overwrite}
}

// input returns an input of a kind, with that content.
func input(t *testing.T, kind, content string) *Input {
	var f *os.File
	switch kind {
	case "program":
		return OfProgram(strings.NewReader(content), false)
	case "pipe":
		f = pipe(t)
	case "file":
		f = file(t, content)
	case "device":
		null, err := os.Open(os.DevNull)
		must.Succeed(t, err)
		t.Cleanup(func() { _ = null.Close() })
		f = null
	}
	in, err := New(f, strings.NewReader(content), false)
	must.Succeed(t, err)
	return in
}

func TestPipeReplacesNoContent(t *testing.T) {
	for _, c := range []struct {
		kind, name, replaced string
		overwrite            bool
		code                 int
	}{
		{"pipe", "shop.tae", "backup", false, exit.Input},
		{"pipe", "shop.new.tae", "backup", false, exit.Input},
		{"pipe", "shop.tae", "backup", true, exit.OK},
		{"pipe", "shop.tae.new", "backup", false, exit.OK},
		{"pipe", "shop.tae.tmp", "backup", false, exit.OK},
		{"pipe", "made by mktemp", "", false, exit.OK},
		{"pipe", "absent", "", false, exit.OK},
		{"file", "shop.tae", "backup", false, exit.OK},
		{"device", "shop.tae", "backup", false, exit.OK},
		{"program", "shop.tae", "backup", false, exit.OK},
	} {
		err := input(t, c.kind, "dump").CheckBeforeReading(destination(t, c.name, c.replaced, c.overwrite))
		if exit.Code(err) != c.code {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestEmptyInputReplacesNoLargerFile(t *testing.T) {
	const object, backup = "an empty object", "an object with content"
	for _, c := range []struct {
		kind, content, replaced string
		overwrite               bool
		code                    int
	}{
		{"pipe", "", backup, true, exit.Input},
		{"pipe", "", object, true, exit.OK},
		{"pipe", "m", backup, true, exit.OK},
		{"file", "", backup, false, exit.Input},
		{"file", "", backup, true, exit.OK},
		{"file", "", object, false, exit.OK},
		{"file", "m", backup, false, exit.OK},
		{"device", "", backup, false, exit.Input},
		{"device", "", backup, true, exit.OK},
		{"program", "", backup, false, exit.Input},
		{"program", "", backup, true, exit.Input},
		{"program", "", object, true, exit.OK},
	} {
		in := input(t, c.kind, c.content)
		_, err := io.Copy(io.Discard, in.Reader)
		must.Succeed(t, err)

		err = in.CheckAfterReading(destination(t, "shop.tae", c.replaced, c.overwrite), strings.NewReader(object))
		if exit.Code(err) != c.code {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
