package disk

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"sync"
	"sync/atomic"
	"syscall"
)

// A Sim is an FS on a simulated disk that forgets what was not synced. It has a
// volatile state, which operations see, and a durable one, which a crash leaves
// together with any part of what was under way; Restart returns that.
//
// Directories and files live by the rules of a journaling file system at its
// least helpful: a synced file has its content but its name only once the
// directory is synced; unsynced names and renames survive independently of each
// other, each wholly or not at all; unsynced content may be old, empty, torn or
// padded with zeros. It is safe for concurrent use.
type Sim struct {
	files
	d *simDisk
}

var _ FS = (*Sim)(nil)

// NewSim returns an empty simulated disk.
func NewSim() *Sim {
	return newSim(&simDisk{names: map[string]*inode{".": {dir: true}}, durable: map[string]*inode{".": {dir: true}}, capacity: -1})
}

func newSim(d *simDisk) *Sim { return &Sim{files: files{p: d}, d: d} }

// An inode is a file's content or a directory. data is what operations see,
// synced what the last sync made durable.
type inode struct {
	id     uint64 // kept by a crash, not by a copy
	dir    bool
	data   []byte
	synced []byte
}

// nextInode numbers the inodes of all simulated disks.
var nextInode atomic.Uint64

// Copy returns a copy of the disk as it is, as a backup is: every file is another one.
func (s *Sim) Copy() *Sim {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	out := map[string]*inode{}
	for name, node := range s.d.names {
		data := bytes.Clone(node.data)
		out[name] = &inode{id: nextInode.Add(1), dir: node.dir, data: data, synced: data}
	}
	return newSim(&simDisk{names: out, durable: maps.Clone(out), capacity: s.d.capacity})
}

// lookup returns what a name stands for, to an operation that only reads.
func (d *simDisk) lookup(op, name string) (*inode, error) {
	switch {
	case d.crashed:
		return nil, pathErr(op, name, ErrCrashed)
	case d.broken != nil:
		return nil, pathErr(op, name, d.broken)
	case d.names[name] == nil:
		return nil, pathErr(op, name, fs.ErrNotExist)
	}
	return d.names[name], nil
}

func (d *simDisk) identity(name string) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	node, err := d.lookup("identity", name)
	if err != nil {
		return nil, err
	}
	return fmt.Append(nil, "inode ", node.id), nil
}

// A change is an unsynced operation on a directory: the names that come to stand
// for an inode, or for nothing.
type change struct {
	dir  string
	sets map[string]*inode
}

type simDisk struct {
	mu       sync.Mutex
	names    map[string]*inode // volatile
	durable  map[string]*inode // what a crash leaves for certain
	pending  []change          // between the two, in order
	steps    int
	crashAt  int // step that fails and all after it; 0: none
	crashIf  func(op, name string) bool
	failAt   int // step that fails alone; 0: none
	failWith error
	crashed  bool
	broken   error // of every operation; nil: none
	capacity int64 // bytes; negative: unlimited
}

// Steps returns the number of primitive steps taken so far. Reads are not steps.
func (s *Sim) Steps() int { s.d.mu.Lock(); defer s.d.mu.Unlock(); return s.d.steps }

// CrashAfter makes the k-th primitive step from now, 1 for the next, and every
// operation after it fail with ErrCrashed. Whether the failing step reached the
// disk is for Restart's seed to say.
func (s *Sim) CrashAfter(k int) { s.d.mu.Lock(); defer s.d.mu.Unlock(); s.d.crashAt = s.d.steps + k }

// CrashIf is CrashAfter for the first step for which f returns true. f gets the operation, such
// as "rename", and the path. It runs under the disk's lock, and must not use the disk.
func (s *Sim) CrashIf(f func(op, name string) bool) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	s.d.crashIf = f
}

// FailAfter makes the k-th primitive step from now, 1 for the next, fail with err
// and without effect, once.
func (s *Sim) FailAfter(k int, err error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	s.d.failAt, s.d.failWith = s.d.steps+k, err
}

// SetCapacity bounds the bytes of all files; a write beyond is cut short and
// fails with syscall.ENOSPC. A negative capacity is no bound.
func (s *Sim) SetCapacity(n int64) { s.d.mu.Lock(); defer s.d.mu.Unlock(); s.d.capacity = n }

// Break makes every operation, reads included, fail with err and without effect until
// Break(nil), as when a process has no descriptor left.
func (s *Sim) Break(err error) { s.d.mu.Lock(); defer s.d.mu.Unlock(); s.d.broken = err }

// Crashed reports whether the crash that CrashAfter set has happened.
func (s *Sim) Crashed() bool { s.d.mu.Lock(); defer s.d.mu.Unlock(); return s.d.crashed }

// CancelCrash withdraws the crash that CrashAfter or CrashIf set, and reports whether it has already
// happened. The answer still holds after further steps, unlike that of Crashed.
func (s *Sim) CancelCrash() (crashed bool) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	s.d.crashAt, s.d.crashIf = 0, nil
	return s.d.crashed
}

// step counts a primitive step and returns how it is to fail. crash means that
// it may have taken effect, as an unsynced operation.
func (d *simDisk) step(op, name string) (crash bool, err error) {
	if d.crashed {
		return false, ErrCrashed
	}
	d.steps++
	if d.broken != nil {
		return false, d.broken
	}
	if (d.crashAt > 0 && d.steps >= d.crashAt) || (d.crashIf != nil && d.crashIf(op, name)) {
		d.crashed = true
		return true, ErrCrashed
	}
	if d.failAt > 0 && d.steps == d.failAt {
		return false, d.failWith
	}
	return false, nil
}

// set is a step that changes the directory of name in the volatile state, and remembers that as
// unsynced. Its error calls the operation errOp.
func (d *simDisk) set(op, errOp, name string, sets map[string]*inode) error {
	crash, err := d.step(op, name)
	if err == nil || crash {
		apply(d.names, sets)
		d.pending = append(d.pending, change{path.Dir(name), sets})
	}
	if err != nil {
		return pathErr(errOp, name, err)
	}
	return nil
}

func apply(names, sets map[string]*inode) {
	for name, node := range sets {
		if node == nil {
			delete(names, name)
		} else {
			names[name] = node
		}
	}
}

func pathErr(op, name string, err error) error { return &fs.PathError{Op: op, Path: name, Err: err} }

// parent returns an error unless name's directory exists.
func (d *simDisk) parent(op, name string) error {
	if p := d.names[path.Dir(name)]; p == nil || !p.dir {
		return pathErr(op, name, fs.ErrNotExist)
	}
	return nil
}

func (d *simDisk) create(name string, _ fs.FileMode) (handle, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.parent("create", name); err != nil && !d.crashed {
		return nil, err
	}
	if d.names[name] != nil && !d.crashed {
		return nil, pathErr("create", name, fs.ErrExist)
	}
	return d.add(name)
}

// add is the step that makes an empty file.
func (d *simDisk) add(name string) (handle, error) {
	node := &inode{id: nextInode.Add(1)}
	if err := d.set("create", "create", name, map[string]*inode{name: node}); err != nil {
		return nil, err
	}
	return &simFile{d: d, name: name, node: node}, nil
}

func (d *simDisk) open(name string, _ fs.FileMode, appending bool) (handle, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.crashed {
		return nil, pathErr("open", name, ErrCrashed)
	}
	node := d.names[name]
	if node == nil {
		if !appending {
			return nil, pathErr("open", name, fs.ErrNotExist)
		}
		if err := d.parent("open", name); err != nil {
			return nil, err
		}
		return d.add(name)
	}
	f := &simFile{d: d, name: name, node: node}
	if appending {
		f.at = len(node.data)
	}
	return f, nil
}

func (d *simDisk) rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	node := d.names[from]
	if node == nil && !d.crashed {
		return pathErr("rename", from, fs.ErrNotExist)
	}
	if old := d.names[to]; old != nil && old.dir && !d.crashed {
		return pathErr("rename", to, syscall.EISDIR)
	}
	return d.set("rename", "rename", to, map[string]*inode{from: nil, to: node})
}

func (d *simDisk) unlink(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	node := d.names[name]
	if node == nil && !d.crashed {
		return pathErr("remove", name, fs.ErrNotExist)
	}
	if node != nil && node.dir && !d.crashed && len(d.children(name)) > 0 {
		return pathErr("remove", name, syscall.ENOTEMPTY)
	}
	return d.set("unlink", "remove", name, map[string]*inode{name: nil})
}

func (d *simDisk) mkdir(name string, _ fs.FileMode) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.parent("mkdir", name); err != nil && !d.crashed {
		return err
	}
	if d.names[name] != nil && !d.crashed {
		return pathErr("mkdir", name, fs.ErrExist)
	}
	return d.set("mkdir", "mkdir", name, map[string]*inode{name: {dir: true}})
}

// syncDir makes the names of one directory durable. Crashing in it leaves that
// to chance, like anything unsynced.
func (d *simDisk) syncDir(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, err := d.step("syncdir", dir); err != nil {
		return pathErr("sync", dir, err)
	}
	rest := d.pending[:0:0]
	for _, c := range d.pending {
		if c.dir == dir {
			apply(d.durable, c.sets)
		} else {
			rest = append(rest, c)
		}
	}
	d.pending = rest
	return nil
}

func (d *simDisk) read(name string) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	node, err := d.lookup("read", name)
	switch {
	case err != nil:
		return nil, err
	case node.dir:
		return nil, pathErr("read", name, syscall.EISDIR)
	}
	return append([]byte{}, node.data...), nil
}

func (d *simDisk) list(dir string) ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch node, err := d.lookup("list", dir); {
	case err != nil:
		return nil, err
	case !node.dir:
		return nil, pathErr("list", dir, syscall.ENOTDIR)
	}
	return d.children(dir), nil
}

func (d *simDisk) children(dir string) (out []string) {
	for name := range maps.Keys(d.names) {
		if name != "." && path.Dir(name) == dir {
			out = append(out, path.Base(name))
		}
	}
	return out
}

func (d *simDisk) size(name string) (int64, bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	node, err := d.lookup("stat", name)
	if err != nil {
		return 0, false, err
	}
	return int64(len(node.data)), node.dir, nil
}
