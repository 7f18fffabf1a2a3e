package setup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/node/store"
)

func TestKeyIsWrittenLast(t *testing.T) {
	dir := t.TempDir()
	passphrase, err := NewPassphrase(dir, filepath.Join(dir, "passphrase"))
	if err == nil {
		err = os.Mkdir(filepath.Join(dir, store.KeyFile), 0o700) // so that Init ends there
	}
	if err != nil {
		t.Fatal(err)
	}
	cost := store.DefaultSealCost
	cost.Time, cost.MemoryKiB = 1, 64
	_, err = Init(dir, "n1", passphrase, cost)
	if err == nil || !exists(filepath.Join(dir, "node.yaml")) || !exists(filepath.Join(dir, "policy.yaml")) {
		t.Errorf("got %v, want a failure after both settings files", err)
	}
}
