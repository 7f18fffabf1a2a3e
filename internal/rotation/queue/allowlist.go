package queue

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tae/tae/internal/sql/sqlopen"
)

// An Allowlist holds the databases and files that a worker may open. Without it, whoever
// can write to the queue could have a worker present its password to any server. The zero
// value allows nothing.
type Allowlist struct {
	servers []string // locations, as for sqlopen.Open
	roots   []string // absolute paths, both as given and with links resolved
}

// Add allows a database server, a SQLite database, or an existing file or
// directory.
func (a *Allowlist) Add(store string) error {
	switch {
	case sqlopen.IsLocation(store):
		return a.addDatabase(store)
	case store == "" || strings.Contains(store, "://"):
		return errors.New("give a database URL or a directory; for S3, use --endpoint")
	}
	return a.addPath(store)
}

func (a *Allowlist) addDatabase(location string) error {
	switch path, err := sqlopen.File(location); {
	case err != nil:
		return err
	case path != "":
		return a.addPath(path)
	}
	a.servers = append(a.servers, location)
	return nil
}

func (a *Allowlist) addPath(path string) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	a.roots = append(a.roots, path, resolved)
	return nil
}

// CheckDatabase returns an error unless the location is allowed. It does not connect.
func (a *Allowlist) CheckDatabase(location string) error {
	switch path, err := sqlopen.File(location); {
	case err != nil:
		return err
	case path != "":
		return a.CheckFile(path)
	case slices.ContainsFunc(a.servers, func(server string) bool { return sqlopen.SameServer(server, location) }):
		return nil
	}
	return fmt.Errorf("a worker may not connect to %q, whose host, port or parameters differ from its --queue; if you trust it, give it to the workers with --allow-store", location)
}

// CheckFile returns an error unless both the absolute path and what it links to are allowed.
func (a *Allowlist) CheckFile(path string) error {
	// The text comes first: merely resolving a network path can send credentials.
	if path == filepath.Clean(path) && a.contains(path) {
		if resolved, err := resolveExisting(path); err != nil || a.contains(resolved) {
			return err
		}
	}
	return fmt.Errorf("a worker may not open %q; if you trust it, give its directory to the workers with --allow-store", path)
}

func (a *Allowlist) contains(path string) bool {
	return slices.ContainsFunc(a.roots, func(root string) bool {
		relative, err := filepath.Rel(root, path)
		return err == nil && filepath.IsLocal(relative)
	})
}

// resolveExisting resolves the links in the reachable part of a path, so that one deleted
// or inaccessible file does not fail its whole range.
func resolveExisting(path string) (string, error) {
	resolved, err := filepath.EvalSymlinks(path)
	if parent := filepath.Dir(path); parent != path && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)) {
		resolved, err = resolveExisting(parent)
		return filepath.Join(resolved, filepath.Base(path)), err
	}
	return resolved, err
}
