package setup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/node/transfer"
	"github.com/tae/tae/internal/secret"
)

// Send completes a transfer with the restored node. Its keys and their new passphrase reach only the
// stream. After an error, or if ctx ends, the stream stays incomplete.
func (r *Restoration) Send(ctx context.Context, w *transfer.Writer, summary transfer.Summary, cost store.SealCost) error {
	if err := w.Summarize(summary); err != nil {
		return err
	}
	into := func(place transfer.Place) func(string, []byte) error {
		return func(name string, content []byte) error { return cmp.Or(w.Add(place, name, content), ctx.Err()) }
	}
	if err := r.sendConfiguration(into(transfer.Node)); err != nil {
		return err
	}
	pass := secret.New([]byte(rand.Text() + rand.Text()))
	defer pass.Wipe()
	dir := &outgoing{send: into(transfer.Node), sent: map[string]bool{}}
	r.from.KeepCode = true
	if err := r.sealKeys(dir, pass, cost); err != nil {
		return err
	}
	if err := r.from.EachFile(into(transfer.Backups)); err != nil {
		return err
	}
	return w.End(transfer.Keys{Passphrase: pass, Identity: dir.identity})
}

// sendConfiguration uses a temporary directory, since only files can be checked. They hold no secret.
func (r *Restoration) sendConfiguration(send func(name string, content []byte) error) (err error) {
	temp, err := os.MkdirTemp("", "tae-send-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	// Only Dir is created. Receive replaces the other paths in the settings.
	d := Destination{Dir: filepath.Join(temp, "node"), BackupDir: filepath.Join(temp, "backups"), PassphraseFile: filepath.Join(temp, "passphrase")}
	if err := os.Mkdir(d.Dir, 0o700); err != nil {
		return err
	}
	if err := r.writeConfiguration(d); err != nil {
		return err
	}
	for _, name := range []string{daemon.ConfigFile, r.Settings.Cluster, r.Settings.Policy} {
		content, err := os.ReadFile(filepath.Join(d.Dir, name))
		if err == nil {
			err = send(name, content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// outgoing is a new node directory, as a disk.FS whose files leave as they are written. They cannot be read back.
type outgoing struct {
	send     func(name string, content []byte) error
	sent     map[string]bool // files and their directories
	identity []byte          // kept back, since it must end the stream
}

func (o *outgoing) WriteFileAtomic(name string, content []byte, _ fs.FileMode) error {
	o.sent[name], o.sent[path.Dir(name)] = true, true
	if name == store.KeyFile {
		o.identity = content
		return nil
	}
	return o.send(name, content)
}

func (o *outgoing) List(dir string) ([]string, error) {
	if o.sent[dir] {
		return nil, errors.ErrUnsupported
	}
	return nil, nil
}

func (o *outgoing) unavailable(name string) error {
	if o.sent[name] {
		return errors.ErrUnsupported
	}
	return fs.ErrNotExist
}

func (o *outgoing) MkdirAll(string, fs.FileMode) error           { return nil }
func (o *outgoing) AppendFile(string, []byte, fs.FileMode) error { return errors.ErrUnsupported }
func (o *outgoing) ReadFile(name string) ([]byte, error)         { return nil, o.unavailable(name) }
func (o *outgoing) Identity(name string) ([]byte, error)         { return nil, o.unavailable(name) }
func (o *outgoing) Remove(name string) error                     { return o.unavailable(name) }
