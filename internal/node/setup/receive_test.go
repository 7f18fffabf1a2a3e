package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"filippo.io/age"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/node/transfer"
	"github.com/tae/tae/protocol/keygen"
)

// frozenTransfer returns the stream of the frozen backup directory. It must never be regenerated.
func frozenTransfer(t *testing.T) []byte {
	stream, err := os.ReadFile("testdata/transfer-1.tar")
	must(t, err)
	return stream
}

func destinationIn(root string) Destination {
	return Destination{Dir: filepath.Join(root, "node"), BackupDir: filepath.Join(root, "backups"), PassphraseFile: filepath.Join(root, "etc", "passphrase")}
}

func filesIn(t *testing.T, root string) map[string]string {
	files := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(root, name))
		files[name] = string(content)
		return err
	}))
	return files
}

// wantFrozenNode installs a stream, and checks that exactly the live epochs of the frozen backup have their keys.
func wantFrozenNode(t *testing.T, stream []byte) {
	t.Helper()
	d := destinationIn(t.TempDir())
	_, err := Receive(bytes.NewReader(stream), d)
	must(t, err)
	loaded, err := daemon.Load(d.Dir)
	must(t, err)
	if loaded.Settings.Backup.Dir != d.BackupDir || !maps.Equal(filesIn(t, d.BackupDir), filesIn(t, "../backupdir/testdata/v1")) {
		t.Errorf("%s is not the backup directory that was sent", loaded.Settings.Backup.Dir)
	}
	pass, err := loaded.Settings.Passphrase.Read()
	must(t, err)
	root, err := disk.OS(d.Dir)
	must(t, err)
	defer root.Close()
	sealer, err := store.OpenSealer(root, pass)
	must(t, err)
	key, err := store.LoadIdentity(sealer)
	must(t, err)
	files, err := store.LoadKeysets(sealer, key)
	must(t, err)
	var got []string
	for _, f := range files {
		must(t, f.Err)
		got = append(got, fmt.Sprint(f.Attempt.Terms().Name, f.ID.Epoch, f.Attempt.Phase() == keygen.Complete))
	}
	if slices.Sort(got); !slices.Equal(got, []string{"default1 false", "default2 true", "verified1 true", "verified2 true"}) {
		t.Errorf("got %q, want keys for only the live epochs", got)
	}
}

func TestFrozenTransfer(t *testing.T) { wantFrozenNode(t, frozenTransfer(t)) }

// A watchedStream records what a directory has during each write.
type watchedStream struct {
	bytes.Buffer
	t    *testing.T
	dir  string
	seen map[string]string
}

func (w *watchedStream) Write(p []byte) (int, error) {
	maps.Copy(w.seen, filesIn(w.t, w.dir))
	return w.Buffer.Write(p)
}

func frozenRestoration(t *testing.T) *Restoration {
	keyFile, err := os.ReadFile("../backupdir/testdata/v1.key")
	must(t, err)
	identities, err := age.ParseIdentities(bytes.NewReader(keyFile))
	must(t, err)
	copied := fstest.MapFS{"n1-backup.key": {Data: keyFile}} // an operator may keep it there
	for name, content := range filesIn(t, "../backupdir/testdata/v1") {
		copied[name] = &fstest.MapFile{Data: []byte(content)}
	}
	from, err := backupdir.Open(copied, identities, nil)
	must(t, err)
	r, err := NewRestoration(from)
	must(t, err)
	return r
}

var sendCost = store.SealCost{Time: 1, MemoryKiB: 8, Threads: 1}

func TestInterruptedSendInstallsNothing(t *testing.T) {
	var out bytes.Buffer
	w, err := transfer.Begin(&out, false)
	must(t, err)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	r := frozenRestoration(t)
	r.from.Progress = func(int, int) { interrupt() }
	sent := r.Send(ctx, w, transfer.Summary{Code: r.from.Node.Code}, sendCost)
	if _, err := Receive(&out, destinationIn(t.TempDir())); !errors.Is(sent, context.Canceled) || !errors.Is(err, transfer.ErrInvalid) {
		t.Errorf("the sender got %v, and the receiver %v", sent, err)
	}
}

func TestTransferHasNoArchivedKey(t *testing.T) {
	r := frozenRestoration(t)
	out := &watchedStream{t: t, dir: t.TempDir(), seen: map[string]string{}}
	t.Setenv("TMPDIR", out.dir)
	w, err := transfer.Begin(out, false)
	must(t, err)
	must(t, r.Send(t.Context(), w, transfer.Summary{Code: r.from.Node.Code}, sendCost))

	for _, mark := range []string{"AGE-SECRET-KEY", "TAEG\x01"} { // of a backup key, and of a decrypted file
		if strings.Contains(out.String(), mark) {
			t.Errorf("the stream has %q", mark)
		}
	}
	wantFrozenNode(t, out.Bytes())
	_, keys, err := transfer.Read(out, func(transfer.Place, string, []byte) error { return nil })
	must(t, err)
	for name, content := range out.seen {
		if filepath.Ext(name) != ".yaml" || strings.Contains(content, string(keys.Passphrase.Expose())) {
			t.Errorf("%s has put more than settings on the sender's disk", name)
		}
	}
	if left := filesIn(t, out.dir); len(left) > 0 || len(out.seen) == 0 {
		t.Errorf("%d of %d temporary files are left", len(left), len(out.seen))
	}
}

func TestCutTransferLeavesNoFile(t *testing.T) {
	const block = 512 // the stream ends with two for the passphrase, two for the identity, and two of zeros
	stream, root := frozenTransfer(t), t.TempDir()
	for _, size := range []int{0, block, len(stream) / 2, len(stream) - 6*block, len(stream) - 4*block, len(stream) - 3*block + 1, len(stream) - 1} {
		_, err := Receive(bytes.NewReader(stream[:size]), destinationIn(root))
		if left := filesIn(t, root); !errors.Is(err, transfer.ErrInvalid) || len(left) > 0 {
			t.Fatalf("%d bytes: got %v, and %d files", size, err, len(left))
		}
	}
	_, err := Receive(bytes.NewReader(stream), destinationIn(root))
	must(t, err)
}

func TestReceiveKeepsOtherFiles(t *testing.T) {
	for _, name := range []string{"node/audit/log", "node/node.yaml", "backups/manifest", "etc/passphrase"} {
		root := t.TempDir()
		must(t, os.CopyFS(root, fstest.MapFS{name: {Data: []byte("old")}}))
		_, err := Receive(bytes.NewReader(frozenTransfer(t)), destinationIn(root))
		if files := filesIn(t, root); err == nil || !strings.Contains(err.Error(), "move aside") || len(files) != 1 || files[name] != "old" {
			t.Errorf("%s: got %v, and %d files", name, err, len(files))
		}
	}
}
