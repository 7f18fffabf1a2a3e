package volume

import (
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/tae/tae/internal/sdk/inner"
)

func TestDetached(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("an open file keeps its name")
	}
	rename := func(path string) error { return os.Rename(path, path+".old") }
	link := func(path string) error { return os.Link(path, path+".old") }
	linkBack := func(path string) error { return os.Symlink(path+".old", path) }
	write := func(path string) error { return os.WriteFile(path, nil, 0o600) }
	type steps = []func(path string) error

	for name, test := range map[string]struct {
		steps steps
		want  bool
	}{
		"untouched":                  {nil, false},
		"renamed":                    {steps{rename}, false},
		"renamed, and linked to":     {steps{rename, linkBack}, false},
		"deleted":                    {steps{os.Remove}, true},
		"replaced":                   {steps{os.Remove, write}, true},
		"renamed and replaced":       {steps{rename, write}, true},
		"replaced, with a hard link": {steps{link, os.Remove, write}, true},
	} {
		v, path := fileVolume(t, CreateOptions{Size: 1, Sparse: true})
		for _, step := range test.steps {
			must(t, step(path))
		}

		if got := (*inner.Of(v)).Detached(); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// A backup is copied over the open file, which keeps its name and its identity.
func TestHeaderWithAnotherKeyIsNoticed(t *testing.T) {
	w := &localKeys{}
	d := simVolume(t, w, 4096, false)
	backup := d.clone()
	must(t, rekey(t.Context(), w, d, RekeyOptions{}))
	v, err := open(t.Context(), w, d, Options{})
	must(t, err)

	*d = *backup
	_, err = (*inner.Of(v)).WrappedKey()
	if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "another volume key") {
		t.Errorf("got %v, want an error about the key", err)
	}
}
