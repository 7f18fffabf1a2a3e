//go:build system

package rotation

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/e2e"
)

// addFiles adds objects to dir as an application would, one at least, until ctx ends. The
// plaintext of each is its name.
func addFiles(ctx context.Context, k *client.Keyset, dir, staging string) error {
	for i := 0; i == 0 || ctx.Err() == nil && i < 1000; i++ {
		name := fmt.Sprintf("%d-new.tae", i)
		object, err := k.Encrypt(context.WithoutCancel(ctx), []byte(name), nil)
		if err = errors.Join(err, os.WriteFile(staging, object, 0o600), os.Rename(staging, filepath.Join(dir, name))); err != nil {
			return err
		}
	}
	return nil
}

// A directory is rotated and checked while it is written, and loses nothing with the old
// epoch. An encryption that was running all the while fails instead.
func TestRotateDirectoryInUse(t *testing.T) {
	t.Parallel()
	cluster, k := e2e.RotateCluster(t, 3)
	c, dir, old := e2e.FilesClient{T: t, Config: cluster.ClientConfig()}, t.TempDir(), scale(t, 40, 500, 10_000)
	for i := range old {
		name := fmt.Sprintf("%d-old.tae", i)
		encryptTo(t, k, filepath.Join(dir, name), strings.NewReader(name))
	}
	disk := filepath.Join(dir, "disk.vol")
	c.Run(0, "", []byte("boot sector"), "volume", "import", "--size", "4KiB", "-", disk)
	finishRetired, finishDestroyed := startEncryption(c), startEncryption(c)
	e2e.NewEpoch(t, cluster, "files")
	c.Run(20, fmt.Sprintf(`"left_behind":%d,`, old+1), nil, "rotate", "--check", "--json", dir)

	writing, stop := context.WithCancel(t.Context())
	defer stop()
	written, staging := make(chan error, 1), filepath.Join(t.TempDir(), "next")
	go func() { written <- addFiles(writing, k, dir, staging) }()
	c.Run(0, fmt.Sprint(old+1, " of "), nil, "rotate", "--rate", fmt.Sprint(4*old), dir)
	c.Run(0, `"verdict":"clean"`, nil, "rotate", "--check", "--json", dir)
	stop()
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	finishRetired(0, "warning: the new object's epoch is no longer active")
	e2e.DestroyEpoch(t, cluster, "files", 1)
	finishDestroyed(13, "destroyed during the encryption")

	c.Run(0, "boot sector", nil, "volume", "export", disk, "-")
	paths, _ := filepath.Glob(filepath.Join(dir, "*.tae"))
	if len(paths) <= old {
		t.Errorf("%d files, want more than %d", len(paths), old)
	}
	for _, path := range paths {
		if sum, err := plainSum(t, k, path); err != nil || sum != sha256.Sum256([]byte(filepath.Base(path))) {
			t.Fatalf("%s: %v", path, err)
		}
	}
}

// startEncryption returns once a pipe has its header. finish ends the input and checks the outcome.
func startEncryption(c e2e.FilesClient) (finish func(code int, want string)) {
	var stderr strings.Builder
	cmd := exec.CommandContext(c.T.Context(), filepath.Join(e2e.Bin, "tae-client"), "--config", c.Config, "--keyset", "files", "encrypt")
	cmd.Stderr = &stderr
	in, err := cmd.StdinPipe()
	if err = errors.Join(err, cmd.Start()); err == nil {
		_, err = in.Write(make([]byte, 2<<20)) // more than a pipe holds
	}
	if err != nil {
		c.T.Fatal(err)
	}
	return func(code int, want string) {
		if err := errors.Join(in.Close(), cmd.Wait()); cmd.ProcessState.ExitCode() != code || !strings.Contains(stderr.String(), want) {
			c.T.Errorf("encrypt: %v, want exit code %d and %q: %s", err, code, want, &stderr)
		}
	}
}

// Files that fail when they are written together are written again one by one.
func TestRotateWithFewFileDescriptors(t *testing.T) {
	t.Parallel()
	tr := newTree(t, 150, []int{1000})
	tr.epoch = e2e.NewEpoch(t, tr.c, "files")
	limited := exec.Command("sh", append([]string{"-c", `ulimit -n 24 && exec "$@"`, "sh"}, tr.command().Args...)...)
	if out, err := limited.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if moved, left := tr.check("with 24 descriptors"), tr.left(); moved != len(tr.sums) || left != 0 {
		t.Errorf("got %d moved and %d other files, want %d and 0", moved, left, len(tr.sums))
	}
}
