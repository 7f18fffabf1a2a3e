package devcluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The directory of a new cluster may hold the user's own keys, and also what an interrupted start has left.
// To tell them apart, a start lists each name in unfinishedFile just before it makes that file or directory.

// newPaths returns the files and directories that a new cluster needs.
func (c *Cluster) newPaths() []string {
	paths := []string{filepath.Join(c.o.Dir, clusterFile)} // which may be a dangling link
	for i := 1; i <= c.o.Nodes; i++ {
		paths = append(paths, c.dir(i))
	}
	for _, name := range c.clientNames() {
		key, settings := c.clientFiles(name)
		paths = append(paths, key, settings)
	}
	if c.o.AccessApprovals > 0 {
		paths = append(paths, c.accessFiles()...)
	}
	return paths
}

// checkVacant refuses to make a cluster that would replace anything but the work of an interrupted start.
func (c *Cluster) checkVacant() error {
	list, err := os.ReadFile(filepath.Join(c.o.Dir, unfinishedFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	claimed := strings.Split(string(list), "\n")

	for _, path := range c.newPaths() {
		_, err := os.Lstat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case !slices.Contains(claimed, filepath.Base(path)):
			return fmt.Errorf("%w: %s exists, but %s has no %s: it was not created by `tae-node dev`, or its cluster file was lost; "+
				"nothing was changed; use another directory, move it away, or restore the cluster file", ErrUsage, path, c.o.Dir, clusterFile)
		}
	}
	return nil
}

// claim lists some of newPaths as this package's own, and removes what an interrupted start has left of them.
// checkVacant must have passed.
func (c *Cluster) claim(paths ...string) (err error) {
	list, err := os.OpenFile(filepath.Join(c.o.Dir, unfinishedFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, list.Close()) }()

	for _, path := range paths {
		if _, err := fmt.Fprintln(list, filepath.Base(path)); err != nil {
			return err
		}
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}
