package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/secret"
)

// ChangePassphrase re-encrypts the named files, which must be all sealed files of a directory
// that no node is using (docs/spec.md section 11.1). It calls install, which stores the new
// passphrase, while both passphrases open every file. So after a crash the stored one works,
// and another call with it completes the change.
//
// The file key changes too. Otherwise the old passphrase and an old copy of seal.tae would
// open all future files.
func ChangePassphrase(fsys disk.FS, names []string, current, next secret.Bytes, cost SealCost, install func() error) error {
	old, abandoned, err := unlock(fsys, current)
	if err != nil {
		return err
	}
	defer old.master.Wipe()
	defer abandoned.master.Wipe()
	s := newSealer(fsys, old, abandoned)
	for _, name := range names {
		content, err := s.Read(name)
		if err != nil {
			return fmt.Errorf("%w; nothing was changed: see `tae-node doctor`, and repair or restore the file first", err)
		}
		content.Wipe()
	}
	if s.Changing() { // seal.tae has room for two passphrases only
		if err := s.reseal(names, old); err != nil {
			return err
		}
	}
	fresh := newSlot(next, cost)
	defer fresh.master.Wipe()
	err = writeSeal(fsys, changingVersion, old.record, old.link(fresh.record, fresh.master.Expose()), fresh.record, fresh.link(old.record, old.master.Expose()))
	if err == nil {
		err = install()
	}
	if err == nil {
		err = newSealer(fsys, fresh, old).reseal(names, fresh)
	}
	if err != nil {
		return fmt.Errorf("%w; the change is incomplete and no key is lost: run the command again", err)
	}
	return nil
}

// reseal rewrites the files under the sealer's own key, which is that of keep, and then
// removes the other passphrase.
func (s *Sealer) reseal(names []string, keep slot) error {
	for _, name := range names {
		content, err := s.Read(name)
		if err == nil {
			err = s.Write(name, content)
			content.Wipe()
		}
		if err != nil {
			return err
		}
	}
	return writeSeal(s.fs, fileVersion, keep.record)
}

// SealedFiles finds the sealed files of a node directory by their content, so that no kind
// of file is missed. copies are sealed files under another name than their own, which a node
// never reads.
func SealedFiles(dir fs.FS) (names, copies []string, err error) {
	err = fs.WalkDir(dir, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			if strings.HasSuffix("/"+path, "/lost+found") { // root's, on the node's disk or on that of its log
				return nil
			}
			return err
		}
		name, err := sealedName(dir, path)
		if name == "" {
			return err
		}
		if name != path {
			copies = append(copies, path)
		}
		if _, err := fs.Stat(dir, name); !errors.Is(err, fs.ErrNotExist) { // perhaps through a symbolic link
			names = append(names, name)
		}
		return nil
	})
	slices.Sort(names)
	return slices.Compact(names), copies, err
}

// sealedName returns the name in the header of a sealed file, or "" for another file.
func sealedName(dir fs.FS, path string) (string, error) {
	f, err := dir.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	const start = len(fileMagic) + 2 // after version and length
	head, err := io.ReadAll(io.LimitReader(f, int64(start)+255))
	if err != nil || len(head) < start || !bytes.HasPrefix(head, []byte(fileMagic)) {
		return "", err
	}
	return string(head[start:min(len(head), start+int(head[start-1]))]), nil
}
