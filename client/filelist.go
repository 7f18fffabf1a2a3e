package client

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// list is List, and tells ignored what it leaves out, wherever after is.
func (s *FileStore) list(ctx context.Context, after string, yield func(string) bool, ignored func(string, *SkipError)) error {
	if s.root != "" {
		return s.walk(ctx, after, yield, ignored)
	}
	for _, name := range s.files {
		// A shell pattern matches a kept copy along with its file. Named alone, it is meant.
		original, kept := strings.CutSuffix(name, KeptSuffix)
		if _, both := slices.BinarySearch(s.files, original); kept && both {
			ignored(name, keptCopy())
		} else if name > after && !yield(name) {
			break
		}
	}
	return nil
}

func keptCopy() *SkipError {
	return &SkipError{Reason: "copy kept by an unverified rotation", AtRisk: true}
}

func (s *FileStore) walk(ctx context.Context, after string, yield func(string) bool, ignored func(string, *SkipError)) error {
	from := strings.Split(after, "/")
	return filepath.WalkDir(s.root+string(filepath.Separator), func(path string, d fs.DirEntry, err error) error {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case d == nil:
			return err
		case errors.Is(err, fs.ErrNotExist): // removed meanwhile
			return nil
		case err == nil && d.IsDir():
			return nil
		}
		name, err := filepath.Rel(s.root, path)
		if err != nil {
			return err
		}
		name = filepath.ToSlash(name)
		// A directory that cannot be read is listed, wherever after is, so that Open says why.
		if !d.IsDir() {
			if why := s.whyIgnored(path, d); why != nil {
				ignored(name, why)
				return nil
			}
			// WalkDir orders names by the elements of their paths, so they must be compared
			// in the same way.
			if after != "" && slices.Compare(strings.Split(name, "/"), from) <= 0 {
				return nil
			}
		}
		if !yield(name) {
			return fs.SkipAll
		}
		return nil
	})
}

// whyIgnored returns why a file below the directory is not listed, or nil.
func (s *FileStore) whyIgnored(path string, d fs.DirEntry) *SkipError {
	switch {
	case d.Type()&fs.ModeSymlink != 0:
		return s.describeLink(path)
	case !d.Type().IsRegular():
		return &SkipError{Reason: "device, pipe or socket"}
	case strings.HasSuffix(d.Name(), KeptSuffix):
		return keptCopy()
	case tempOf(d.Name(), tempSuffix) != "", tempOf(d.Name(), ".tmp") != "":
		return &SkipError{Reason: "unfinished output of tae-client"}
	}
	return nil
}

func (s *FileStore) describeLink(path string) *SkipError {
	target, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) {
		// A path may lead to a disk that is not mounted, unlike the bare name in an editor's lock.
		target, _ = os.Readlink(path)
		return &SkipError{Reason: "dangling symbolic link", AtRisk: filepath.Dir(target) != "."}
	}
	if err == nil {
		target, err = filepath.Rel(resolved(s.root), resolved(path))
	}
	if err != nil || !filepath.IsLocal(target) {
		return &SkipError{Reason: "symbolic link out of the directory", AtRisk: true}
	}
	return &SkipError{Reason: "symbolic link within the directory"}
}
