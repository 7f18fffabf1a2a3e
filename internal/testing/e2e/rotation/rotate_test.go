//go:build system

package rotation

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// scale chooses a size by the test tier.
func scale(t *testing.T, quick, long, full int) int {
	if testtier.FullSize() {
		return full
	}
	return testtier.Pick(t, quick, long)
}

func encryptTo(t *testing.T, k *client.Keyset, path string, plain io.Reader) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(k.EncryptFile(t.Context(), f, plain, nil), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// plainSum decrypts a file and hashes what comes out.
func plainSum(t *testing.T, k *client.Keyset, path string) (sum [32]byte, err error) {
	f, err := os.Open(path)
	if err != nil {
		return sum, err
	}
	defer f.Close()
	r, err := k.DecryptReader(t.Context(), f, nil)
	if err != nil {
		return sum, err
	}
	h := sha256.New()
	if _, err := io.Copy(h, r); err != nil {
		return sum, err
	}
	return [32]byte(h.Sum(nil)), nil
}

func objectEpoch(t *testing.T, path string) uint16 {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1<<14)
	n, _ := io.ReadFull(f, b)
	h, _, err := protocol.ParseHeader(b[:n])
	if err != nil {
		t.Fatalf("%s is no object: %v", path, err)
	}
	return h.Epoch
}

// A layered file moves through all epochs that its keyset allows, each time with the old
// epoch destroyed: it keeps its length and its plaintext, and the epoch after the last
// is refused.
func TestRotateTwentyTimes(t *testing.T) {
	t.Parallel()
	layers, size := scale(t, 3, 20, 20), scale(t, 1, 16, 100)<<20
	c, k := e2e.RotateCluster(t, layers)
	path := filepath.Join(t.TempDir(), "file.tae")
	plain := io.LimitReader(rand.NewChaCha8([32]byte{1}), int64(size))
	h := sha256.New()
	encryptTo(t, k, path, io.TeeReader(plain, h))
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	var moving time.Duration
	for i := range layers {
		epoch := e2e.NewEpoch(t, c, "files")
		begun := time.Now()
		if out, err := rotateRun(c, path).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		moving += time.Since(begun)
		e2e.DestroyEpoch(t, c, "files", epoch-1)
		if now, err := os.Stat(path); err != nil || now.Size() != info.Size() {
			t.Fatalf("after %d moves: %d bytes, had %d", i+1, now.Size(), info.Size())
		}
		if sum, err := plainSum(t, k, path); err != nil || !bytes.Equal(sum[:], h.Sum(nil)) {
			t.Fatalf("after %d moves: %v, %x", i+1, err, sum)
		}
	}
	if _, err := admin.RotateKeyset(t.Context(), c.NodeDirs()[0], "files"); err == nil {
		t.Errorf("an epoch after %d with %d layers is made", layers+1, layers)
	}
	t.Logf("%d moves of %d MiB in %d layers, %v each with the command's start", layers, size>>20, layers, moving/time.Duration(layers))
}

// rotateRun is the command that rotates files or a directory.
func rotateRun(c *devcluster.Cluster, args ...string) *exec.Cmd {
	return exec.Command(filepath.Join(e2e.Bin, "tae-client"), append([]string{"rotate", "--config", c.ClientConfig(), "--keyset", "files"}, args...)...)
}

// tree is a directory of objects of both modes that tae-client rotates.
type tree struct {
	t      *testing.T
	c      *devcluster.Cluster
	k      *client.Keyset
	dir    string
	cursor string
	sums   map[string][32]byte
	epoch  uint16
}

func newTree(t *testing.T, files int, sizes []int) *tree {
	c, k := e2e.RotateCluster(t, protocol.MaxLayers)
	tr := &tree{t: t, c: c, k: k, dir: t.TempDir(), cursor: filepath.Join(t.TempDir(), "cursor"), sums: map[string][32]byte{}, epoch: 1}
	for i := range files {
		plain := make([]byte, sizes[i%len(sizes)])
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(plain)
		mode, err := k.WithMode([]string{"layered", "sealed"}[i/7%2])
		if err != nil {
			t.Fatal(err)
		}
		name := fmt.Sprintf("%02d", i)
		encryptTo(t, mode, filepath.Join(tr.dir, name), bytes.NewReader(plain))
		tr.sums[name] = sha256.Sum256(plain)
	}
	return tr
}

func (tr *tree) command() *exec.Cmd { return rotateRun(tr.c, "--cursor", tr.cursor, tr.dir) }

// check decrypts every object and counts those in the active epoch.
func (tr *tree) check(when string) (moved int) {
	tr.t.Helper()
	for name, want := range tr.sums {
		path := filepath.Join(tr.dir, name)
		switch objectEpoch(tr.t, path) {
		case tr.epoch:
			moved++
		case tr.epoch - 1:
		default:
			tr.t.Fatalf("%s: %s is in epoch %d", when, name, objectEpoch(tr.t, path))
		}
		if got, err := plainSum(tr.t, tr.k, path); err != nil || got != want {
			tr.t.Fatalf("%s: %s does not decrypt to what it was: %v", when, name, err)
		}
	}
	return moved
}

// left counts what is in both directories beside the objects.
func (tr *tree) left() (count int) {
	tr.t.Helper()
	for _, dir := range []string{tr.dir, filepath.Dir(tr.cursor)} {
		entries, err := os.ReadDir(dir)
		if err != nil {
			tr.t.Fatal(err)
		}
		for _, e := range entries {
			if _, object := tr.sums[e.Name()]; !object || dir != tr.dir {
				count++
			}
		}
	}
	return count
}

// finish lets a rotation run to its end and destroys the epoch before.
func (tr *tree) finish() time.Duration {
	tr.t.Helper()
	begun := time.Now()
	if out, err := tr.command().CombinedOutput(); err != nil {
		tr.t.Fatalf("%v: %s", err, out)
	}
	took := time.Since(begun)
	if moved := tr.check("after a run to the end"); moved != len(tr.sums) {
		tr.t.Fatalf("%d of %d objects moved", moved, len(tr.sums))
	}
	if left := tr.left(); left != 0 {
		tr.t.Fatalf("%d files are left behind", left)
	}
	e2e.DestroyEpoch(tr.t, tr.c, "files", tr.epoch-1)
	tr.check("after the epoch before was destroyed")
	return took
}

// A rotation of files that is killed at a random instant leaves every object old and whole
// or new and whole, and the next one removes what it left behind.
func TestKill9DuringRotation(t *testing.T) {
	t.Parallel()
	killRotations(t, scale(t, 8, 60, 400), scale(t, 14, 28, 28), []int{0, 1, 65_471, 65_472, 65_473, 300_000, 4 << 20})
}

// So does one of small files, which are written together.
func TestKill9DuringRotationOfSmallFiles(t *testing.T) {
	t.Parallel()
	killRotations(t, scale(t, 4, 15, 200), 150, []int{0, 1, 1000})
}

func killRotations(t *testing.T, kills, files int, sizes []int) {
	tr := newTree(t, files, sizes)
	tr.epoch = e2e.NewEpoch(t, tr.c, "files")
	took := tr.finish()
	within, temporary := 0, 0
	for i, moved := 0, len(tr.sums); i < kills || within == 0 && i < 20*kills; i++ {
		if moved == len(tr.sums) || i%10 == 0 {
			if tr.finish(); tr.epoch > protocol.MaxLayers {
				tr = newTree(t, files, sizes) // of this one all epochs are used up
			}
			tr.epoch = e2e.NewEpoch(t, tr.c, "files")
		}
		cmd := tr.command()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		after := rand.N(took)
		time.Sleep(after)
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if left := tr.left(); left > 0 {
			temporary++
		}
		moved = tr.check(fmt.Sprintf("kill %d after %v of %v", i, after, took))
		switch moved { // the machine may be busier or less busy than when took was measured
		case 0:
			took += took / 4
		case len(tr.sums):
			took -= took / 8
		default:
			within++
		}
	}
	tr.finish()
	t.Logf("%d kills within %v: after %d some objects had moved and others not, after %d there were other files", kills, took, within, temporary)
	if within == 0 {
		t.Error("no kill came while objects were moved")
	}
}
