package files

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/sdk/armor"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/sdk/storemeta"
	"github.com/tae/tae/internal/testing/must"
)

// A worker knows nothing of a restore, so it must not get such a file.
func TestArrivingFilesAreNotQueued(t *testing.T) {
	k, object := outdated(t)
	var values bytes.Buffer
	for range 2 {
		w := armor.NewWriter(&values)
		_, err := w.Write(object)
		must.Succeed(t, err)
		must.Succeed(t, w.Close())
	}
	before := map[string][]byte{"binary": object, "text": values.Bytes(), "finished": object}
	dir := tree(t, before)
	target, err := Source{}.OpenPaths(dir)
	must.Succeed(t, err)

	var submitter rotation.Options
	inner.Of(&submitter.RotateOptions).Arriving = func(f inner.OldFile) bool { return filepath.Base(f.Path) != "finished" }
	report := throughRanges(t, k, target, submitter, rotation.Options{})

	if held := report.Skipped[storemeta.ReasonArriving]; held != 2 || report.Moved != 1 {
		t.Errorf("%d files were held and %d objects rotated, want 2 and 1", held, report.Moved)
	}
	for name, content := range before {
		now, err := os.ReadFile(filepath.Join(dir, name))
		must.Succeed(t, err)
		if rotated := !bytes.Equal(now, content); rotated != (name == "finished") {
			t.Errorf("%s: rotated is %v", name, rotated)
		}
	}
}
