package setup

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/node/transfer"
)

// Receive installs the node of a transfer at absolute paths. Root gives each file to the owner of its
// directory. It overwrites nothing, and after an error it removes the files that it has written.
func Receive(in io.Reader, d Destination) (_ transfer.Summary, err error) {
	if err := d.prepareToReceive(); err != nil {
		return transfer.Summary{}, err
	}
	written := map[string]bool{}
	defer func() {
		if err != nil {
			for name := range written {
				err = errors.Join(err, os.RemoveAll(name))
			}
		}
	}()
	dirs := map[transfer.Place]string{transfer.Node: d.Dir, transfer.Backups: d.BackupDir}
	save := func(place transfer.Place, name string, content []byte) error {
		top, _, _ := strings.Cut(name, "/")
		written[filepath.Join(dirs[place], top)] = true
		return writeInside(dirs[place], name, content)
	}
	summary, keys, err := transfer.Read(in, save)
	if err != nil {
		return summary, err
	}
	defer keys.Passphrase.Wipe()
	if err := d.enterPaths(); err != nil {
		return summary, err
	}
	if err := atomicfile.WriteBytes(d.PassphraseFile, keys.Passphrase.Expose(), atomicfile.Options{Exclusive: true, Secret: true}); err != nil {
		return summary, err
	}
	written[d.PassphraseFile] = true
	return summary, save(transfer.Node, store.KeyFile, keys.Identity)
}

// prepareToReceive creates the directories, unless anything is left of an earlier node.
func (d Destination) prepareToReceive() error {
	if err := (config.Backup{Dir: d.BackupDir}).CheckApart(d.Dir, d.PassphraseFile); err != nil {
		return usageError("%v", err)
	}
	var found []string
	for _, dir := range []string{d.Dir, d.BackupDir} {
		if names, err := others(dir, ""); err != nil {
			return err
		} else if len(names) > 0 {
			found = append(found, "the contents of "+dir)
		}
	}
	if _, err := os.Lstat(d.PassphraseFile); err == nil {
		found = append(found, d.PassphraseFile)
	}
	if len(found) > 0 {
		return usageError("this machine has files of a node; if it is the right machine, stop that node, and move aside %s; "+
			"do not delete them, since they may hold the only copy of its audit log", strings.Join(found, " and "))
	}
	return cmp.Or(os.MkdirAll(d.Dir, 0o700), MakePrivate(d.Dir), CreateBackupDir(d.Dir, d.BackupDir), os.MkdirAll(filepath.Dir(d.PassphraseFile), 0o700))
}

// writeInside follows no link out of dir, whose owner may be less privileged than this process.
func writeInside(dir, name string, content []byte) error {
	root, err := disk.OS(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if parent := path.Dir(name); parent != "." {
		if err := root.MkdirAll(parent, 0o700); err != nil {
			return err
		}
	}
	return root.WriteFileAtomic(name, content, 0o600)
}

// enterPaths sets every path in the received settings, so that the sender chooses none, and checks the configuration.
func (d Destination) enterPaths() error {
	edit, err := config.EditNode(filepath.Join(d.Dir, daemon.ConfigFile), func(n *config.Node) {
		useOwnFiles(n)
		n.Passphrase, n.Backup.Dir = config.Passphrase{File: d.PassphraseFile}, d.BackupDir
	})
	if err != nil {
		return err
	}
	if err := edit.Apply(); err != nil {
		return err
	}
	_, err = daemon.Load(d.Dir)
	return err
}
