// Package place makes the fingerprints by which nodes know a store (docs/spec/retirement.md).
//
// Two places must not share a fingerprint, or an unmounted disk would pass for a drained store. One
// place may get a new fingerprint, or none: the nodes then go by its name and size.
package place

import (
	"context"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/rotation"
)

const labelPlace = "tae/v1/store-place"

// A Target knows where it is.
type Target interface {
	// Place returns texts without credentials that identify the location, or nil if it cannot.
	Place(ctx context.Context) []string
}

// Fingerprint returns the fingerprint of a target with its exclusions, or "" if it has none.
func Fingerprint(ctx context.Context, t rotation.Target, exclude []string) string {
	located, ok := t.(Target)
	if !ok {
		return ""
	}
	texts := located.Place(ctx)
	if texts == nil {
		return ""
	}
	h := labelhash.New(labelPlace).Uint32(uint32(len(texts)))
	for _, text := range slices.Concat(texts, slices.Sorted(slices.Values(exclude))) {
		h.Var([]byte(text))
	}
	sum := h.Sum()
	return hex.EncodeToString(sum[:storereport.PlaceSize])
}

// OfPath identifies a directory with the mounts below it that are not excluded, or a file. It
// returns nil if it cannot.
func OfPath(path string, excluded rotation.Patterns) []string {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil
	}
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil
	}
	if !info.IsDir() { // a rotation replaces the file, so its own identity does not last
		id, err := identify(filepath.Dir(path))
		if err != nil {
			return nil
		}
		return []string{"file", id, filepath.Base(path)}
	}
	return ofDirectory(path, excluded)
}

func ofDirectory(dir string, excluded rotation.Patterns) []string {
	id, err := identify(dir)
	if err != nil {
		return nil
	}
	mounts, err := mountPoints()
	if err != nil {
		return nil
	}
	texts := []string{"directory", id}
	for _, mount := range slices.Compact(slices.Sorted(slices.Values(mounts))) {
		below, err := filepath.Rel(dir, mount)
		if err != nil || below == "." || !filepath.IsLocal(below) || excluded.Match(below) {
			continue
		}
		id, err := identify(mount)
		if err != nil {
			return nil
		}
		texts = append(texts, below, id)
	}
	return texts
}
