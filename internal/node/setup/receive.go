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
	"github.com/tae/tae/internal/base/osutil"
	"github.com/tae/tae/internal/base/shellwords"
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
	save := func(place transfer.Place, name string, content []byte) (err error) {
		if place == transfer.Node && name == daemon.ConfigFile { // an edit of the written file would follow a link
			if content, err = config.EditNodeText(name, content, d.enterPaths); err != nil {
				return err
			}
		}
		top, _, _ := strings.Cut(name, "/")
		written[filepath.Join(dirs[place], top)] = true
		return writeInside(dirs[place], name, content)
	}
	summary, keys, err := transfer.Read(in, save)
	if err != nil {
		return summary, err
	}
	defer keys.Passphrase.Wipe()
	if _, err := daemon.Load(d.Dir); err != nil {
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

	if err := os.MkdirAll(d.Dir, 0o700); err != nil {
		return err
	}
	if err := MakePrivate(d.Dir); err != nil {
		return err
	}
	if err := CreateBackupDir(d.Dir, d.BackupDir); err != nil {
		return err
	}
	if err := d.checkOwners(); err != nil {
		return err
	}
	return os.MkdirAll(filepath.Dir(d.PassphraseFile), 0o700)
}

// checkOwners refuses a backup directory whose files the node could not read, such as a newly mounted disk that belongs to root.
func (d Destination) checkOwners() error {
	node, err1 := os.Stat(d.Dir)
	backups, err2 := os.Stat(d.BackupDir)
	if err := cmp.Or(err1, err2); err != nil || os.Geteuid() != 0 {
		return err
	}
	want, _ := osutil.OwnerOf(node)
	got, _ := osutil.OwnerOf(backups)
	if want.UID == 0 || got.UID == want.UID || backups.Mode()&0o002 != 0 { // some mounts have no owners, and let everybody write
		return nil
	}
	return usageError("%s %s, so the node could not use it; run `chown %d:%d %s`", d.BackupDir, osutil.DescribeOwner(backups), want.UID, want.GID, shellwords.Join(d.BackupDir))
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

// enterPaths sets every path in the received settings, so that the sender chooses none.
func (d Destination) enterPaths(n *config.Node) {
	useOwnFiles(n)
	n.Passphrase, n.Backup.Dir = config.Passphrase{File: d.PassphraseFile}, d.BackupDir
}
