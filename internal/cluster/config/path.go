package config

import (
	"fmt"
	"os"
	"path/filepath"
)

// ExpandHome replaces a leading ~/ by the user's home directory. Shells do not do so in
// --flag=~/path, in quotes or in environment files.
func ExpandHome(path string) (string, error) { return expandHome(".", path) }

// expandHome keeps a path that exists literally under dir: keys or an audit log may be
// stored in a directory named ~.
func expandHome(dir, path string) (string, error) {
	if len(path) < 2 || path[0] != '~' || !os.IsPathSeparator(path[1]) {
		return path, nil
	}
	if _, err := os.Lstat(filepath.Join(dir, path)); err == nil {
		return path, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("cannot expand ~/: %w; use an absolute path", err)
	}
	return home + path[1:], nil
}

// resolve returns a path in a configuration file, which is relative to that file.
func resolve(file, path string) (string, error) {
	path, err := expandHome(filepath.Dir(file), path)
	if path == "" || filepath.IsAbs(path) {
		return path, err
	}
	return filepath.Join(filepath.Dir(file), path), nil
}
