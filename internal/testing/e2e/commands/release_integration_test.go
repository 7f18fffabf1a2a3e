//go:build system && integration

package commands

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// packRelease packs the programs under test as `make release` does, and returns the archive.
func packRelease(t *testing.T, environment ...string) string {
	t.Helper()
	dir := t.TempDir()
	pack := exec.CommandContext(t.Context(), "go", "run", "./internal/release", "-host", e2e.Bin, "-o", dir, e2e.Bin)
	pack.Dir = "../../../.."
	pack.Env = append(os.Environ(), environment...)
	if out, err := pack.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	archives, err := filepath.Glob(dir + "/tae-*.tar.gz")
	if err != nil || len(archives) != 1 {
		t.Fatalf("got the archives %q, %v, want one", archives, err)
	}
	return archives[0]
}

func TestIntegrationReleaseArchive(t *testing.T) {
	testtier.Costly(t)
	if _, err := os.Stat("../../../../.git"); err != nil {
		t.Skip("a release is packed from a clone, and this tree is none")
	}
	archive := packRelease(t)
	first, err := os.ReadFile(archive)
	if err != nil {
		t.Fatal(err)
	}
	second, err := os.ReadFile(packRelease(t, "TZ=Asia/Tokyo", "TAE_KEYSET=other"))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(first, second) {
		t.Error("two archives of the same programs differ")
	}

	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xzf", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	root := filepath.Join(dir, strings.TrimSuffix(filepath.Base(archive), ".tar.gz"))
	for name, wantExecutable := range map[string]bool{
		"LICENSE":                                    false,
		"licenses/go/LICENSE":                        false,
		"configs/tae-node.service":                   false,
		"configs/tae-backup-ship":                    true,
		"docs/install.md":                            false,
		"share/man/man1/tae-client-encrypt.1":        false,
		"share/bash-completion/completions/tae-node": false,
		"share/zsh/site-functions/_tae-client":       false,
	} {
		info, err := os.Stat(filepath.Join(root, name))
		if err != nil {
			t.Error(err)
			continue
		}
		isExecutable := info.Mode()&0o100 != 0
		if info.Size() == 0 || isExecutable != wantExecutable {
			t.Errorf("%s has %d bytes and the mode %v", name, info.Size(), info.Mode())
		}
	}

	if found, _ := filepath.Glob(root + "/licenses/github.com/tuneinsight/lattigo/*/NOTICE"); len(found) != 1 {
		t.Errorf("got %q, want the notice of a linked module", found)
	}

	// That test runs the README's commands in an empty directory.
	example := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-count=1", "-v", "-run", "^TestReadmeTryIt$", "../../readme")
	example.Env = append(os.Environ(), "TEST_TAE_E2E_BIN="+filepath.Join(root, "bin"))
	out, err := example.CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("--- PASS: TestReadmeTryIt")) {
		t.Errorf("the README's example with the unpacked programs: %v\n%s", err, out)
	}
}
