package client

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/tae/tae/internal/storemeta"
)

// A fileRun is a FileStore as one rotation sees it. It passes the bytes of files unchanged,
// and accounts for the names that the rotation does not reach.
type fileRun struct {
	*FileStore
	ignored func(string, *SkipError)
	warn    func(error)
	linked  map[inode]string // replaced files whose old content still has another name
}

type inode struct{ device, number uint64 }

func newFileRun(s *FileStore, ignored func(string, *SkipError), warn func(error)) *fileRun {
	if ignored == nil {
		ignored = func(string, *SkipError) {}
	}
	return &fileRun{FileStore: s, ignored: ignored, warn: warn, linked: map[inode]string{}}
}

func (s *fileRun) List(ctx context.Context, after string, yield func(string) bool) error {
	storemeta.DeclareNaming(ctx, s.secondParts)
	return fileListing{FileStore: s.FileStore, after: after, yield: yield, ignored: s.ignored, rereads: maxRereads}.run(ctx)
}

// secondParts looks beside a file, even if only that was named.
func (s *fileRun) secondParts(name string) []string {
	return slices.DeleteFunc(storemeta.SecondParts(filepath.ToSlash(name)), func(second string) bool {
		info, err := os.Stat(s.path(second))
		return errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular()
	})
}

func (s *fileRun) Open(_ context.Context, name string) (io.ReadCloser, string, error) {
	f, version, err := s.open(name)
	if err != nil && isBlockDevice(s.path(name)) { // only listed if it was named
		err = errVolume
	}
	if err != nil {
		return nil, "", err
	}
	return f, version, nil
}

func (s *fileRun) Replace(_ context.Context, name, version string, write func(io.Writer) error) error {
	old, err := s.check(name, version)
	if err != nil {
		return err
	}
	id, links := hardLinks(s.path(name), old)
	if err := s.replace(name, version, write, s.warn); err != nil {
		return err
	}
	if kept, err := os.Lstat(s.path(name) + KeptSuffix); err == nil && os.SameFile(kept, old) {
		links--
	}
	if links > 1 {
		s.linked[id] = name
	} else {
		delete(s.linked, id)
	}
	return nil
}

func isBlockDevice(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().Type() == os.ModeDevice
}

// reportLinks names the replaced files that have hard links which the run did not meet.
func (s *fileRun) reportLinks() {
	for _, name := range slices.Sorted(maps.Values(s.linked)) {
		s.ignored(name, &SkipError{Reason: "another hard link stays in the old epoch", AtRisk: true})
	}
}
