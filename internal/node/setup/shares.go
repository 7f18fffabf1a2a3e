package setup

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backup"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
)

// A BackupOrder has the operator's choices for BackupShares.
type BackupOrder struct {
	Dir        string    // of the node
	File       string    // must not exist yet
	Out        io.Writer // if set, it is written instead of File
	Identity   bool
	Keysets    []string     // names; none: all
	Passphrase secret.Bytes // of the backup, not of the node directory
	Cost       store.SealCost
}

// BackupShares writes a share backup, and reads it again to check it. If the node is
// running, it first records the backup in its audit record. With ErrIncomplete it was written too.
func BackupShares(ctx context.Context, o BackupOrder) (*backup.Backup, []string, error) {
	cfg, cluster, _, err := daemon.Check(o.Dir)
	if err != nil {
		return nil, nil, err
	}
	root, err := disk.OS(o.Dir)
	if err != nil {
		return nil, nil, err
	}
	defer root.Close()
	pass, err := cfg.Passphrase.Read()
	if err != nil {
		return nil, nil, err
	}
	defer pass.Wipe()
	if pass.Equal(o.Passphrase) {
		return nil, nil, errors.New("the backup needs a passphrase of its own, different from the node's")
	}
	sealer, err := store.OpenSealer(root, pass)
	if err != nil {
		return nil, nil, err
	}
	key, err := store.LoadIdentity(sealer)
	if err != nil {
		return nil, nil, err
	}
	b, notes, lost := backup.Collect(sealer, key, cluster.Name, cfg.Name, o.Identity, o.Keysets)
	if errors.Is(lost, backup.ErrIncomplete) { // a running node may have replaced a file between two readings
		b, notes, lost = backup.Collect(sealer, key, cluster.Name, cfg.Name, o.Identity, o.Keysets)
	}
	if lost != nil && !errors.Is(lost, backup.ErrIncomplete) {
		return nil, nil, lost
	}
	if len(b.Epochs()) == 0 && !o.Identity {
		if lost != nil {
			notes = append(notes, lost.Error())
		}
		return nil, notes, errors.New("there is nothing to back up: " + strings.Join(append(notes, "this node has no complete keyset"), "; "))
	}
	if err := admin.RecordBackup(ctx, o.Dir, o.Identity, o.Keysets); err != nil {
		return nil, nil, err
	}
	sealed, err := b.Seal(o.Passphrase, o.Cost)
	if err != nil {
		return nil, nil, err
	}
	if err := o.write(sealed); err != nil {
		return nil, nil, err
	}
	if err := b.RecordTaken(root); err != nil {
		notes = append(notes, fmt.Sprintf("`tae-node doctor` will not know of this backup: %v", err))
	}
	return b, notes, lost
}

// write writes a sealed backup, and verifies as much of it as can be read back.
func (o *BackupOrder) write(sealed []byte) (err error) {
	if o.Out != nil {
		if _, err = backup.Open(sealed, o.Passphrase); err == nil {
			_, err = o.Out.Write(sealed)
		}
		return err
	}
	if err := writeNew(o.File, sealed); err != nil {
		return err
	}
	written, err := os.ReadFile(o.File)
	if err != nil {
		return err
	}
	if _, err := backup.Open(written, o.Passphrase); err != nil {
		return fmt.Errorf("%s was written but failed verification: %w", o.File, err)
	}
	return nil
}

// ConfirmRestore records that the operator has reviewed what a share backup could not restore.
func ConfirmRestore(dir string) error {
	root, err := disk.OS(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if _, err := root.ReadFile(store.KeyFile); err != nil {
		return fmt.Errorf("%s is not a node directory: %w", dir, err)
	}
	return store.ReviewDisabled.Done(root)
}

// writeNew writes a private file durably. It fails if the file exists.
func writeNew(file string, data []byte) error {
	err := atomicfile.WriteBytes(file, data, atomicfile.Options{Exclusive: true})
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w: refusing to overwrite it", err)
	}
	return err
}

// RestoreShares restores a backup into the directory of a node that is not running. If
// there is no node.key yet, the passphrase of node.yaml will encrypt the files.
func RestoreShares(ctx context.Context, dir string, b *backup.Backup, ask bool) ([]backup.RestoredEpoch, error) {
	cfg, cluster, _, err := daemon.Check(dir)
	if err != nil {
		return nil, err
	}
	root, err := disk.OS(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	release, err := root.Lock(daemon.LockFile)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; stop the node first", dir, err)
	}
	defer release()
	self := peer.PlaceByName(cluster, cfg.Name)
	// Check this before anything is written: a wrong backup must leave an empty directory
	// empty.
	if err := b.CheckNode(cluster, self); err != nil {
		return nil, err
	}
	pass, err := cfg.Passphrase.Read()
	if err != nil {
		return nil, err
	}
	defer pass.Wipe()
	if err := MakePrivate(dir); err != nil {
		return nil, err
	}
	sealer, err := store.OpenOrNew(root, pass, store.DefaultSealCost)
	if err != nil {
		return nil, err
	}
	var closers []func() error
	defer func() {
		for _, f := range closers {
			_ = f()
		}
	}()
	dial := func(key ed25519.PrivateKey) (peer.Transport, error) {
		host, err := daemon.DialAs(cluster, self, key, cfg)
		if err == nil {
			closers = append(closers, host.Close)
		}
		return host, err
	}
	if !ask {
		dial = nil
	}
	return backup.RestoreInto(ctx, sealer, b, cluster, self, dial)
}
