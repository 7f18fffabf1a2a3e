package client

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/sdk/armor"
	"github.com/tae/tae/internal/sdk/inner"
)

// KeptSuffix is the end of the name under which a FileStore keeps an old object beside
// the new one.
const KeptSuffix = ".before-rotation"

// A FileStore is a Store of files. It writes the new object to a temporary file and
// renames it once it is on disk, so that a crash leaves the old object or the new one. It
// notices changes by the size and modification time of a file. A write by somebody else
// between the last check and the renaming is lost: nobody else may write to a file that
// is being rotated. On local file systems of Linux, a file that is open for writing fails
// with ErrChanged. Other hard links of a file keep the old object; see RotateOptions.Ignored.
type FileStore struct {
	//lint:ignore U1000 inner.Of calls its promoted method
	filesDoor

	root  string   // a directory, or "" for a list of files
	files []string // names of the files, sorted
}

type filesDoor = inner.Door[inner.Files]

// exclusion returns nil if the store leaves nothing out.
func (s *FileStore) exclusion() inner.Exclusion { return inner.Of(s).Excluded }

func (s *FileStore) excludes(name string) bool {
	e := s.exclusion()
	return e != nil && e.Match(name)
}

// NewDirectory returns the store of all regular files below a directory. Their names are
// paths relative to it, with slashes. It leaves out links, temporary files and old
// objects that Keep has kept.
func NewDirectory(dir string) *FileStore { return &FileStore{root: dir} }

// NewFiles returns the store of the given files, whose names are their paths.
func NewFiles(files ...string) *FileStore {
	files = slices.Clone(files)
	slices.Sort(files)
	return &FileStore{files: slices.Compact(files)}
}

func (s *FileStore) path(name string) string {
	if s.root == "" {
		return name
	}
	return filepath.Join(s.root, filepath.FromSlash(name))
}

// StoreID implements IdentifiedStore.
func (s *FileStore) StoreID() string {
	if s.exclusion() != nil {
		return fmt.Sprintf("%s without %s", (&FileStore{root: s.root, files: s.files}).StoreID(), s.exclusion())
	}
	if s.root != "" {
		return fmt.Sprintf("directory %x", sha256.Sum256([]byte(resolved(s.root))))
	}
	list := sha256.New()
	for _, name := range s.files { // the same names mean others in another working directory; and they are what a cursor compares
		fmt.Fprintf(list, "%s\x00%s\x00", name, filepath.Join(resolved(filepath.Dir(name)), filepath.Base(name)))
	}
	return fmt.Sprintf("files %x", list.Sum(nil))
}

// resolved returns the absolute path of a directory without links, which may lead elsewhere by
// the next run.
func resolved(dir string) string {
	path, err := filepath.Abs(dir)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return dir
	}
	return path
}

// List implements Store.
func (s *FileStore) List(ctx context.Context, after string, yield func(string) bool) error {
	return fileListing{FileStore: s, after: after, yield: yield, ignored: func(string, *SkipError) {}}.run(ctx)
}

// Open implements Store. It decodes a file that is one armored object and nothing else.
func (s *FileStore) Open(_ context.Context, name string) (io.ReadCloser, string, error) {
	f, version, err := s.open(name)
	if err != nil {
		return nil, "", err
	}
	if !armor.Begins(f) {
		return f, version, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{armor.Sole(f), f}, version + asText, nil
}

func (s *FileStore) open(name string) (f *os.File, version string, err error) {
	path := s.path(name)
	info, err := os.Lstat(path)
	if err == nil && info.IsDir() {
		_, err = os.ReadDir(path)
	}
	switch {
	case err != nil:
		return nil, "", err
	case info.Mode()&fs.ModeSymlink != 0:
		return nil, "", fmt.Errorf("%s: not a regular file but a symbolic link; name its target", path)
	case !info.Mode().IsRegular():
		return nil, "", fmt.Errorf("%s: not a regular file", path)
	}
	if f, err = os.Open(path); err != nil {
		return nil, "", err
	}
	if info, err = f.Stat(); err != nil {
		f.Close()
		return nil, "", err
	}
	return f, fileVersion(info), nil
}

// asText ends the version of a file that holds an object as text. It stays text.
const asText = "-text"

func fileVersion(info fs.FileInfo) string {
	return fmt.Sprintf("%d-%d", info.Size(), info.ModTime().UnixNano())
}

// check returns ErrChanged unless the file still has the given version.
func (s *FileStore) check(name, version string) (fs.FileInfo, error) {
	info, err := os.Lstat(s.path(name))
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || fileVersion(info) != strings.TrimSuffix(version, asText) {
		return nil, fmt.Errorf("%s: %w", name, ErrChanged)
	}
	return info, nil
}

// Replace implements Store. The new file has the permissions, ACL and extended attributes
// of the old one, and its owner where this process may set it.
func (s *FileStore) Replace(_ context.Context, name, version string, write func(io.Writer) error) error {
	return s.replace(name, version, write, nil)
}

func (s *FileStore) replace(name, version string, write func(io.Writer) error, warn func(error)) error {
	unchanged := func() error {
		if atomicfile.HasWriter(s.path(name)) {
			return fmt.Errorf("%w: a program has it open for writing; rotate it again once it is closed", ErrChanged)
		}
		_, err := s.check(name, version)
		return err
	}
	if err := unchanged(); err != nil {
		return err
	}
	options := atomicfile.Options{NoFollow: true, TempSuffix: tempSuffix, Precommit: unchanged, Warn: warn}
	return atomicfile.Write(s.path(name), options, func(f *atomicfile.File) error {
		if !strings.HasSuffix(version, asText) {
			return write(f)
		}
		a := armor.NewWriter(f)
		return errors.Join(write(a), a.Close())
	})
}

// Keep implements Keeper: it links the old file under a second name. It fails if another
// old object is still kept there, from an earlier rotation that nobody has checked yet.
func (s *FileStore) Keep(_ context.Context, name, version string) (string, error) {
	info, err := s.check(name, version)
	if err != nil {
		return "", err
	}
	kept := s.path(name) + KeptSuffix
	err = os.Link(s.path(name), kept)
	if errors.Is(err, fs.ErrExist) {
		if before, statErr := os.Lstat(kept); statErr == nil && os.SameFile(before, info) {
			err = nil // an interrupted run kept the same file already
		} else {
			err = fmt.Errorf("%s is still kept from an earlier rotation that was not fully verified: remove it to accept that rotation, or restore it as %s", kept, name)
		}
	}
	if err != nil {
		return "", err
	}
	return kept, atomicfile.SyncDir(filepath.Dir(kept))
}
