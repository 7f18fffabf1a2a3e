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
// A script may also reset a cluster by removing only its nodes and its cluster file. So madeFile has a
// stamp of each other file, which may be replaced as long as it is unchanged.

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

// checkVacant refuses to make a cluster that would replace anything but the work of an earlier start.
func (c *Cluster) checkVacant() error {
	claimed, claimedErr := c.readList(unfinishedFile)
	made, madeErr := c.readList(madeFile)
	if err := errors.Join(claimedErr, madeErr); err != nil {
		return err
	}

	var foreign []string
	for _, path := range c.newPaths() {
		info, err := os.Lstat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case !slices.Contains(claimed, info.Name()) && !slices.Contains(made, stamp(info)):
			foreign = append(foreign, path)
		}
	}
	if len(foreign) > 0 {
		return fmt.Errorf("%w: %s has no %s, and a new cluster would replace %s; nothing was changed; "+
			"use another directory, move those files away, or restore the cluster file", ErrUsage, c.o.Dir, clusterFile, strings.Join(foreign, ", "))
	}
	return nil
}

func (c *Cluster) readList(name string) ([]string, error) {
	list, err := os.ReadFile(filepath.Join(c.o.Dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return strings.Split(string(list), "\n"), err
}

// stamp returns a line of madeFile. It begins with its version, so a line of another version permits nothing.
func stamp(info fs.FileInfo) string {
	return fmt.Sprintf("v1 %s %d %d", info.Name(), info.Size(), info.ModTime().UnixNano())
}

// finish ends the making of a cluster. The nodes' directories get no stamp, since they are about to
// hold keys that nobody else has.
func (c *Cluster) finish() error {
	var stamps strings.Builder
	for _, path := range c.newPaths() {
		if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
			fmt.Fprintln(&stamps, stamp(info))
		}
	}

	if err := os.WriteFile(filepath.Join(c.o.Dir, madeFile), []byte(stamps.String()), 0o600); err != nil {
		return err
	}
	return os.Remove(filepath.Join(c.o.Dir, unfinishedFile))
}

// claim lists some of newPaths as this package's own, and removes what an earlier start has left of them.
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
