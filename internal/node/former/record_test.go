package former

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
)

func TestRecordAboveLimitIsNotRead(t *testing.T) {
	dir, err := disk.OS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	sealer, err := store.NewSealer(dir, secret.New([]byte("made up")), store.DefaultSealCost)
	if err != nil {
		t.Fatal(err)
	}
	if err := Save(sealer.Records(), replaced.Text()); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(filepath.Join(dir.Path(), File), maxBytes+1); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(sealer.Records()); err == nil || !strings.Contains(err.Error(), "the limit is") {
		t.Error(err)
	}
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte(replaced.Text()))
	f.Add([]byte(`{"version":1,"keysets":{"":{"former":[{}]}}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		r, err := parse(text)
		if err != nil {
			return
		}
		next := r.With(termsOf(2, 3, 5), termsOf(3, 3, 6), nameOf)
		if m, known := next.Had(termsOf(3, 3, 6), nodeOf(5)); !known || m.Epoch != 3 || len(next.Nodes()) == 0 {
			t.Errorf("the node that has just left is %+v, known: %v", m, known)
		}
	})
}
