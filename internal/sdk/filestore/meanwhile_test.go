package filestore_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/protocol"
)

// The other files have been read when the first is replaced.
func TestFileThatIsSavedMeanwhileIsReadAgain(t *testing.T) {
	d := rotatetest.New(t, protocol.SuiteTAE1)
	old, k := d.Outdated(), d.Keyset()
	current := rotatetest.Encrypt(t, k, "pipe", []byte("signed"), nil)
	t.Chdir(t.TempDir())
	for _, name := range []string{"a", "restored", "saved"} {
		write(t, old, name)
		must.Succeed(t, os.Chtimes(name, longAgo, longAgo))
	}

	var results []client.Rotated
	for r, err := range k.Rotate(t.Context(), client.NewDirectory("."), client.RotateOptions{}) {
		must.Succeed(t, err)
		if r.Name == "a" {
			write(t, old, "restored")
			write(t, current, "saved")
			rotatetest.BackdateObjects(t, "restored")
		}
		results = append(results, r)
	}

	saved, err := os.ReadFile("saved")
	must.Succeed(t, err)
	if len(results) != 3 || results[1].State != client.RotateMoved || results[2].State != client.RotateCurrent || !bytes.Equal(saved, current) {
		t.Errorf("got %q, want the restored file moved, and the saved one left as it is", states(results))
	}
}
