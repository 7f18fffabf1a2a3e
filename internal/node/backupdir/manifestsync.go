package backupdir

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// This file keeps the manifest current. Callers hold turn.

// maxSequence leaves room below the limit of the format, whatever a damaged clock has written.
const maxSequence = 1e14

// manifestState is what a Writer knows about the manifest.
type manifestState struct {
	onDisk   manifest
	hash     string            // of onDisk; empty if the directory has no valid manifest
	outdated bool              // a record or a file may have changed since it was written
	hashes   map[string]string // of the files as the node wrote or adopted them, by name
}

// readManifest notices a manifest that the node did not write last. It takes over the deletions
// of files that the node does not have, since its records may be older or lost.
func (w *Writer) readManifest(fsys disk.FS) error {
	m := &w.manifest
	m.outdated = true
	text, _ := fsys.ReadFile(manifestFile) // an unreadable one is written again
	if fileHash(text) == m.hash {
		return nil
	}
	found, err := parseManifest(text)
	if err != nil || found.sequence > maxSequence {
		m.hash = ""
		return nil
	}
	deleted := map[protocol.KeysetID][]keygen.ID{}
	for _, e := range found.entries {
		if id, ok := parseName(e.name); ok && id.Epoch > 0 && e.role == roleDeleted {
			deleted[id.Keyset] = append(deleted[id.Keyset], id)
		}
	}
	for keyset, ids := range deleted {
		r, known := w.records[keyset]
		if !known {
			continue
		}
		r.noteDeleted(slices.DeleteFunc(ids, r.has)...)
		if err := w.saveRecord(keyset, r); err != nil {
			return err
		}
	}
	m.hash = fileHash(text)
	if found.sequence < m.onDisk.sequence { // the directory was rolled back
		found.sequence, m.hash = m.onDisk.sequence, ""
	}
	m.onDisk = found
	return nil
}

// syncManifest writes the manifest if it has changed.
func (w *Writer) syncManifest() error {
	m := &w.manifest
	if !m.outdated || w.read.IsZero() { // before the first survey, the hashes are unknown
		return nil
	}
	next := manifest{entries: w.manifestEntries()}
	if m.hash == "" || !slices.Equal(next.entries, m.onDisk.entries) {
		next.sequence = max(m.onDisk.sequence+1, uint64(max(0, w.cfg.Wall().UnixMilli())))
		text := next.encode()
		if err := w.with(func(fsys disk.FS) error { return fsys.WriteFileAtomic(manifestFile, text, 0o600) }); err != nil {
			return fmt.Errorf("cannot write %s: %w", manifestFile, err)
		}
		m.onDisk, m.hash = next, fileHash(text)
		w.noteWrite()
	}
	m.outdated = false
	return nil
}

func (w *Writer) manifestEntries() (entries []manifestEntry) {
	add := func(name string, as role, sequence uint64) {
		hash := cmp.Or(w.manifest.hashes[name], noHash)
		if as == roleDeleted {
			hash = noHash
		}
		entries = append(entries, manifestEntry{name, as, hash, sequence})
	}
	add(nodeName(w.self), roleNeeded, 0)
	for keyset, r := range w.records {
		if r.Sequence > 0 {
			add(listName(keyset), roleNeeded, r.Sequence)
		}
		for _, f := range r.Files {
			add(epochName(f.id(keyset)), f.role(), 0)
		}
		for _, d := range r.Deleted {
			if id := (keygen.ID{Keyset: keyset, Epoch: d[0], Attempt: d[1]}); !r.has(id) { // an operator may have put it back
				add(epochName(id), roleDeleted, 0)
			}
		}
	}
	slices.SortFunc(entries, func(a, b manifestEntry) int { return strings.Compare(a.name, b.name) })
	return entries
}

func (f file) role() role {
	switch {
	case f.State == admin.FilePurged:
		return roleDeleted
	case f.Recipients == "":
		return roleAdopted
	case f.State == admin.FileLive:
		return roleNeeded
	}
	return roleKept
}

func (r record) has(id keygen.ID) bool {
	return slices.ContainsFunc(r.Files, func(f file) bool { return f.id(id.Keyset) == id })
}

// noteDeleted remembers deletions. It leaves the earlier slice, which clones share, as it is.
func (r *record) noteDeleted(ids ...keygen.ID) {
	all := slices.Clone(r.Deleted)
	for _, id := range ids {
		all = append(all, [2]uint16{id.Epoch, id.Attempt})
	}
	slices.SortFunc(all, func(a, b [2]uint16) int { return slices.Compare(a[:], b[:]) })
	r.Deleted = slices.Compact(all)
}
