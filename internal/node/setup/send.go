package setup

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/node/transfer"
	"github.com/tae/tae/internal/secret"
)

// Send completes a transfer with the restored node. It prepares the node's files in a temporary
// directory, sealed under a new passphrase that reaches only the stream.
func (r *Restoration) Send(w *transfer.Writer, summary transfer.Summary, cost store.SealCost) (err error) {
	staging, err := os.MkdirTemp("", "tae-send-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(staging)) }()
	// Only Dir is created. Receive replaces the other paths in the settings.
	d := Destination{Dir: filepath.Join(staging, "node"), BackupDir: filepath.Join(staging, "backups"), PassphraseFile: filepath.Join(staging, "passphrase")}
	keys := transfer.Keys{Passphrase: secret.New([]byte(rand.Text() + rand.Text()))}
	defer keys.Passphrase.Wipe()
	r.from.KeepCode = true
	if err := cmp.Or(os.Mkdir(d.Dir, 0o700), r.writeConfiguration(d)); err != nil {
		return err
	}
	if err := r.sealKeys(d, keys.Passphrase, cost); err != nil {
		return err
	}

	if err := w.Summarize(summary); err != nil {
		return err
	}
	files := os.DirFS(d.Dir)
	err = fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || name == store.KeyFile {
			return err
		}
		content, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		return w.Add(transfer.Node, name, content)
	})
	if err != nil {
		return err
	}
	if err := r.from.EachFile(func(name string, content []byte) error { return w.Add(transfer.Backups, name, content) }); err != nil {
		return err
	}
	if keys.Identity, err = fs.ReadFile(files, store.KeyFile); err != nil {
		return err
	}
	return w.End(keys)
}
