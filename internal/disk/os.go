package disk

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/tae/tae/internal/base/osutil"
)

// A Root is an FS on the operating system's disk, confined to one directory: no
// name and no symbolic link leads out of it.
type Root struct {
	files
	root *os.Root
}

var _ FS = (*Root)(nil)

// OS opens the directory root, which must exist. Close releases it.
func OS(root string) (*Root, error) {
	r, err := os.OpenRoot(root)
	if err != nil {
		return nil, err
	}
	return &Root{files: files{p: osPrimitives{r}}, root: r}, nil
}

// Shared is OS for a directory that other programs copy. It overwrites no content with zeros,
// which would also hit a copier's open file and a snapshot made of hard links.
func Shared(root string) (*Root, error) {
	r, err := OS(root)
	if err == nil {
		r.shared = true
	}
	return r, err
}

// Path returns the directory's path, absolute if possible.
func (r *Root) Path() string {
	if path, err := filepath.Abs(r.root.Name()); err == nil {
		return path
	}
	return r.root.Name()
}

// Close releases the directory. Files already written stay.
func (r *Root) Close() error { return r.root.Close() }

// Lock takes an exclusive lock on a lock file, created if missing, and returns
// the function that releases it. It fails at once with ErrLocked while another
// process, or another Lock in this one, holds it. The lock ends with the
// process, however that dies, so a stale file does not lock anybody out.
func (r *Root) Lock(name string) (release func() error, err error) {
	if err := checkName("lock", name); err != nil {
		return nil, err
	}
	f, err := openOrCreate(r.root, name, os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := osutil.Lock(f); err != nil {
		_ = f.Close()
		return nil, &fs.PathError{Op: "lock", Path: r.root.Name() + "/" + name, Err: err}
	}
	return f.Close, nil
}

// osPrimitives are the single steps on a real disk.
type osPrimitives struct{ r *os.Root }

func (p osPrimitives) create(name string, perm fs.FileMode) (handle, error) {
	return asHandle(createNew(p.r, name, os.O_WRONLY, perm))
}

func (p osPrimitives) open(name string, perm fs.FileMode, appending bool) (handle, error) {
	if appending {
		return asHandle(openOrCreate(p.r, name, os.O_APPEND|os.O_WRONLY, perm))
	}
	return asHandle(p.r.OpenFile(name, os.O_WRONLY, perm))
}

// asHandle avoids a typed nil in the interface.
func asHandle(f *os.File, err error) (handle, error) {
	if err != nil {
		return nil, err
	}
	return f, nil
}

// createNew creates a file that must not exist yet. Only such a file gets the owner of the
// directory: a link in its place could lead root to give away another one.
func createNew(r *os.Root, name string, flag int, perm fs.FileMode) (*os.File, error) {
	f, err := r.OpenFile(name, os.O_CREATE|os.O_EXCL|flag, perm)
	if err != nil {
		return nil, err
	}
	if err := inherit(r, f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// inherit gives what root creates the owner of the directory.
func inherit(r *os.Root, created *os.File) error {
	if os.Geteuid() != 0 {
		return nil
	}
	dir, err := r.Stat(".")
	if err != nil {
		return err
	}
	return osutil.InheritOwner(created, dir)
}

func openOrCreate(r *os.Root, name string, flag int, perm fs.FileMode) (*os.File, error) {
	f, err := createNew(r, name, flag, perm)
	if errors.Is(err, fs.ErrExist) {
		return r.OpenFile(name, flag, perm)
	}
	return f, err
}

func (p osPrimitives) rename(from, to string) error { return p.r.Rename(from, to) }
func (p osPrimitives) unlink(name string) error     { return p.r.Remove(name) }

func (p osPrimitives) mkdir(name string, perm fs.FileMode) error {
	if err := p.r.Mkdir(name, perm); err != nil {
		return err
	}
	d, err := p.r.Open(name)
	if err != nil {
		return err
	}
	defer d.Close()
	return inherit(p.r, d)
}

// read reads the file again if it was replaced meanwhile: another process, such as the node
// during a backup, overwrites the content that it has replaced.
func (p osPrimitives) read(name string) (b []byte, err error) {
	for replaced := true; replaced && err == nil; {
		b, replaced, err = p.readOnce(name)
	}
	return b, err
}

func (p osPrimitives) readOnce(name string) (b []byte, replaced bool, err error) {
	f, err := p.r.Open(name)
	if err != nil {
		return nil, false, err
	}
	defer f.Close() // after the comparison: until then no other file has its number
	if b, err = io.ReadAll(f); err != nil {
		return nil, false, err
	}
	read, err := f.Stat()
	if err != nil {
		return nil, false, err
	}
	now, err := p.r.Stat(name)
	if err != nil {
		return nil, false, err
	}
	return b, !os.SameFile(read, now), nil
}

func (p osPrimitives) syncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil // a directory cannot be synced there
	}
	d, err := p.r.Open(dir)
	if err != nil {
		return err
	}
	return cmp.Or(d.Sync(), d.Close()) // it closes after an error too
}

func (p osPrimitives) identity(name string) ([]byte, error) {
	st, err := p.r.Lstat(name)
	if err != nil {
		return nil, err
	}
	return identityOf(st)
}

func (p osPrimitives) list(dir string) ([]string, error) {
	d, err := p.r.Open(dir)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Readdirnames(-1)
}

func (p osPrimitives) size(name string) (int64, bool, error) {
	st, err := p.r.Lstat(name)
	if err != nil {
		return 0, false, err
	}
	return st.Size(), st.IsDir(), nil
}
