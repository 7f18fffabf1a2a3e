package backupdir

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// This file has every access to the backup directory. Callers hold turn.

var errUnusable = errors.New("the backup directory is unusable")

// with calls f on the directory. Once that has been used it must have this node's node file:
// files written to a bare mount point would be hidden by the next mount.
func (w *Writer) with(f func(disk.FS) error) error {
	fsys, release, err := w.cfg.Location.Open(!w.state.Used)
	if err == nil {
		defer release()
		if _, err = fsys.Identity(nodeName(w.self)); errors.Is(err, disk.ErrIdentity) || errors.Is(err, fs.ErrNotExist) && !w.state.Used {
			err = nil
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) && w.state.Used:
		return fmt.Errorf("%w: %s is missing; mount the disk or copy the files back, or run `tae-node backup reset` if they are lost", errUnusable, nodeName(w.self))
	case err != nil:
		return fmt.Errorf("%w: %w", errUnusable, err)
	}
	return f(fsys)
}

// write encrypts and wipes plain, writes it durably, and returns the file's sum.
func (w *Writer) write(name string, plain secret.Bytes) (string, error) {
	defer plain.Wipe()
	content, err := w.to.encrypt(plain)
	if err != nil {
		return "", err
	}
	return sum(content), w.with(func(fsys disk.FS) error {
		if err := fsys.WriteFileAtomic(name, content, 0o600); err != nil {
			return fmt.Errorf("cannot write %s: %w", name, err)
		}
		w.manifest.hashes[name] = fileHash(content)
		w.manifest.outdated = true
		return nil
	})
}

func (w *Writer) remove(name string) error {
	return w.with(func(fsys disk.FS) error {
		if err := fsys.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot delete %s: %w", name, err)
		}
		return nil
	})
}

// survey compares the directory with the records, if that is due. With thorough, and
// otherwise rarely, it also reads every file.
func (w *Writer) survey(thorough bool) error {
	thorough = thorough || w.read.IsZero() || time.Since(w.read) >= readEvery
	if !thorough && time.Since(w.listed) < listEvery {
		return w.with(func(disk.FS) error { return nil })
	}
	clear(w.synced)
	err := w.with(func(fsys disk.FS) error { return w.compare(fsys, thorough) })
	if err == nil && !w.state.Used {
		err = w.syncNodeFile(false)
	}
	if err != nil {
		return err
	}
	if w.listed = time.Now(); thorough {
		w.read = w.listed
	}
	return w.saveState(w.state) // the running time
}

func (w *Writer) compare(fsys disk.FS, thorough bool) error {
	names, err := fsys.List(".")
	if err != nil {
		return fmt.Errorf("%w: %w", errUnusable, err)
	}
	found := map[protocol.KeysetID][]keygen.ID{}
	for keyset := range w.records {
		found[keyset] = nil
	}
	for _, name := range names {
		if id, ok := parseName(name); ok && id.Epoch > 0 {
			found[id.Keyset] = append(found[id.Keyset], id)
		} else if isNodeName(name) && name != nodeName(w.self) {
			return fmt.Errorf("%w: %s belongs to another node; give each node its own backup.dir", errUnusable, name)
		}
	}
	// sumOf returns "" for a file that is missing or unreadable, and known for one that it does not read.
	sumOf := func(name, known string, read bool) string {
		if _, listed := slices.BinarySearch(names, name); !listed {
			return ""
		} else if !read && w.manifest.hashes[name] != "" {
			return known
		}
		content, err := fsys.ReadFile(name)
		if err != nil {
			return ""
		}
		found := sum(content)
		if found == known {
			w.manifest.hashes[name] = fileHash(content)
		}
		return found
	}
	if sumOf(nodeName(w.self), w.nodeFile.sum, thorough) != w.nodeFile.sum {
		w.nodeFile.sum = ""
	}
	for keyset, ids := range found {
		r := w.records[keyset].clone()
		if sumOf(listName(keyset), r.ListSum, thorough) != r.ListSum {
			r.Listed = ""
		}
		for _, id := range ids { // an unknown file may be the only copy of an epoch
			if f := r.file(id); f.Sum == "" {
				f.Sum = sumOf(epochName(id), "", true)
				delete(w.manifest.hashes, epochName(id))
			}
		}
		for i, f := range r.Files {
			r.Files[i].Damaged = f.Sum == "" || sumOf(epochName(f.id(keyset)), f.Sum, thorough || f.Damaged) != f.Sum
		}
		r.Files = slices.DeleteFunc(r.Files, func(f file) bool { return f.State == admin.FileUnknown && !slices.Contains(ids, f.id(keyset)) })
		if err := w.saveRecord(keyset, r); err != nil {
			return err
		}
	}
	stamp, _ := fsys.ReadFile(shippedFile) // without a valid one, it counts as never shipped
	seconds, _ := strconv.ParseUint(strings.TrimSpace(string(stamp)), 10, 37)
	w.noteLocation(w.cfg.Location.OwnDisk(), int64(seconds))
	return w.readManifest(fsys)
}

// syncNodeFile writes the node file if it has changed. Unless atOnce is set, new sequence numbers
// wait the longer the more keysets there are, or each change of one would write those of all.
func (w *Writer) syncNodeFile(atOnce bool) error {
	configuration, err := w.cfg.Source.Configuration()
	if err != nil {
		return err
	}
	last := &w.nodeFile
	current := last.sum != "" && configuration == last.configuration
	if current && !atOnce && time.Since(last.written) < min(listEvery, time.Duration(len(w.records)-1)*listEvery/1000) {
		return nil
	}
	lists := map[string]uint64{}
	for keyset, r := range w.records {
		if r.Sequence > 0 {
			lists[keyset.String()] = r.Sequence
		}
	}
	if current && maps.Equal(lists, last.lists) {
		return nil
	}
	if err := w.saveState(w.state); err != nil { // the code, before anybody can read it
		return err
	}
	f := NodeFile{Name: w.cfg.Name, Configuration: configuration, Recipients: w.cfg.Settings.Recipients, Code: w.state.Code, FullCode: w.state.fullCode(), Lists: lists}
	written, err := w.write(nodeName(w.self), f.encode(w.cfg.Key, w.cfg.Wall()))
	if err != nil {
		return err
	}
	if s := w.state; !s.Used {
		s.Used = true
		if err := w.saveState(s); err != nil {
			return err
		}
	}
	last.configuration, last.lists, last.written, last.sum = configuration, lists, time.Now(), written
	return nil
}
