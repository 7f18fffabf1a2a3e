package devcluster

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
)

const backupsDir = "backups"

// BackupKey returns the path of the throwaway key to which all nodes encrypt their backups.
func (c *Cluster) BackupKey() string { return filepath.Join(c.o.Dir, "backup.key") }

// BackupDir returns the backup directory of a node, counted from 1.
func (c *Cluster) BackupDir(i int) string {
	return filepath.Join(c.o.Dir, backupsDir, filepath.Base(c.dir(i)))
}

// newBackups returns a function that gives the backup settings of each new node.
func (c *Cluster) newBackups() (func(i int) config.Backup, error) {
	if !c.o.Backups {
		return func(int) config.Backup { return config.Backup{} }, nil
	}
	// A key or a backup that is already there may be another cluster's, and must stay.
	for _, path := range []string{c.BackupKey(), filepath.Join(c.o.Dir, backupsDir)} {
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			c.o.Backups = false
			return c.newBackups()
		}
	}
	recipient, err := backupdir.GenerateKey(c.BackupKey())
	return func(i int) config.Backup {
		return config.Backup{Dir: filepath.Join("..", backupsDir, filepath.Base(c.dir(i))), Recipients: []string{recipient}}
	}, err
}

// confirmBackup does what an operator must: it decrypts a node's backup and returns the code.
func (c *Cluster) confirmBackup(ctx context.Context, i int) error {
	if _, err := admin.CheckBackup(ctx, c.dir(i)); err != nil {
		return err
	}
	keys, err := backupdir.LoadKeys(c.BackupKey())
	if err != nil {
		return err
	}
	backup, err := backupdir.Open(os.DirFS(c.BackupDir(i)), keys, nil)
	if err != nil {
		return err
	}
	defer backup.Close()
	return admin.ConfirmBackup(ctx, c.dir(i), backup.Node.Code)
}
