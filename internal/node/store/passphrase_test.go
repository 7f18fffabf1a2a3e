package store

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/testtier"
)

var resealed = []string{"a", "keysets/b", recordFile}

// withPassphraseFile returns a marked directory whose passphrase is on the same disk.
func withPassphraseFile(t testing.TB) *disk.Sim {
	d, s := newSealed(t)
	err := errors.Join(d.MkdirAll("keysets", 0o700), s.Write("a", pass("a")), s.Write("keysets/b", pass("keysets/b")), Mark(s),
		d.WriteFileAtomic("passphrase", []byte("right"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func storedPassphrase(d *disk.Sim) secret.Bytes {
	b, _ := d.ReadFile("passphrase")
	return secret.Copy(b)
}

func changeTo(d *disk.Sim, next string) error {
	return ChangePassphrase(d, resealed, storedPassphrase(d), pass(next), cheap, func() error { return d.WriteFileAtomic("passphrase", []byte(next), 0o600) })
}

// starts reports why a node would not find its files with the stored passphrase.
func starts(d *disk.Sim) error {
	s, err := OpenSealer(d, storedPassphrase(d))
	if err != nil {
		return err
	}
	for _, name := range resealed[:2] {
		if got, err := s.Read(name); !got.Equal(pass(name)) {
			return errors.Join(errors.New(name+" is lost"), err)
		}
	}
	return nil
}

// crashes calls after with the disk as it is after a crash at each step of change.
func crashes(from *disk.Sim, seeds uint64, change func(*disk.Sim) error, after func(*disk.Sim)) {
	for step := 1; ; step++ {
		d := from.Copy()
		d.CrashAfter(step)
		_ = change(d)
		if !d.Crashed() {
			return
		}
		for seed := range seeds {
			after(d.Restart(uint64(step)*seeds + seed))
		}
	}
}

// The change crashes at every step, and then its second run does.
func TestChangePassphraseCrashes(t *testing.T) {
	testtier.Slow(t)
	count := 0
	crashes(withPassphraseFile(t), testtier.Sample[uint64](t, 1, 2), func(d *disk.Sim) error { return changeTo(d, "second") }, func(d *disk.Sim) {
		crashes(d, 1, func(d *disk.Sim) error { return changeTo(d, "third") }, func(d *disk.Sim) {
			count++
			if err := errors.Join(starts(d), changeTo(d, "last"), starts(d)); err != nil {
				t.Fatal(err)
			}
			if seal, _ := d.ReadFile(sealFile); seal[4] != fileVersion {
				t.Fatal("two passphrases remain")
			}
		})
	})
	t.Logf("%d pairs of crashes", count)

	lost := 0
	crashes(withPassphraseFile(t), 1, func(d *disk.Sim) error {
		err := ChangePassphrase(d, resealed, pass("right"), pass("late"), cheap, func() error { return nil })
		return errors.Join(err, d.WriteFileAtomic("passphrase", []byte("late"), 0o600))
	}, func(d *disk.Sim) {
		if starts(d) != nil {
			lost++
		}
	})
	if lost == 0 {
		t.Error("control: storing the passphrase last loses nothing")
	}
}

func TestChangePassphraseWriteErrors(t *testing.T) {
	d := withPassphraseFile(t)
	before := d.Steps()
	if err := changeTo(d, "new"); err != nil {
		t.Fatal(err)
	}
	for step := range d.Steps() - before {
		d := withPassphraseFile(t)
		d.FailAfter(step+1, syscall.EIO)
		_ = changeTo(d, "new")
		if err := errors.Join(starts(d), starts(d.Restart(uint64(step)))); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
	}
}

// The adversary has the old passphrase and the old seal.tae, and obtains the files later.
func TestGameOldPassphrase(t *testing.T) {
	d := withPassphraseFile(t)
	stolen, _ := OpenSealer(d, pass("right"))
	if _, err := stolen.Read("a"); err != nil {
		t.Fatalf("control: %v", err)
	}
	if err := changeTo(d, "new"); err != nil {
		t.Fatal(err)
	}
	for _, name := range resealed {
		if _, err := stolen.Read(name); !errors.Is(err, ErrForeign) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := OpenSealer(d, pass("right")); !errors.Is(err, ErrPassphrase) {
		t.Error(err)
	}
	s, _ := OpenSealer(d, pass("new"))
	if copied, err := Restored(s); copied {
		t.Errorf("the directory looks like a copy: %v", err)
	}
}

func TestChangePassphraseDamagedFile(t *testing.T) {
	d := withPassphraseFile(t)
	_ = d.AppendFile("keysets/b", []byte{0}, 0o600)
	before, _ := d.ReadFile(sealFile)
	err := changeTo(d, "new")
	if after, _ := d.ReadFile(sealFile); !errors.Is(err, ErrDamaged) || !bytes.Equal(before, after) {
		t.Error(err)
	}
}

func TestSealedFiles(t *testing.T) {
	names, copies, err := SealedFiles(fstest.MapFS{"x/y/any": {Data: fileHead("x/y/any")}, "old": {Data: fileHead("gone")}, "node.yaml": {Data: []byte("version: 1")}, "empty": {}})
	if err != nil || !slices.Equal(names, []string{"x/y/any"}) || !slices.Equal(copies, []string{"old"}) {
		t.Error(names, copies, err)
	}
}

// closedDir is a file system with one directory that cannot be listed.
type closedDir struct {
	fstest.MapFS
	name string
}

func (c closedDir) ReadDir(name string) ([]fs.DirEntry, error) {
	if name == c.name {
		return nil, fs.ErrPermission
	}
	return c.MapFS.ReadDir(name)
}

func TestSealedFilesSkipsOnlyLostAndFound(t *testing.T) {
	for name, want := range map[string]error{"lost+found": nil, "audit/lost+found": nil, "keysets": fs.ErrPermission} {
		if _, _, err := SealedFiles(closedDir{fstest.MapFS{name: {Mode: fs.ModeDir}}, name}); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}

// testdata/changing is a frozen directory in the middle of a change, with one file under each passphrase.
func TestInterruptedChangeFixture(t *testing.T) {
	root, err := disk.OS("testdata/changing")
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	both := []string{"right", "new"}
	for _, passphrase := range both {
		s, err := OpenSealer(root, pass(passphrase))
		if err != nil || !s.Changing() {
			t.Fatal(err)
		}
		for _, name := range both {
			if got, err := s.Read(name); !got.Equal(pass(name)) {
				t.Errorf("passphrase %s, file %s: %v", passphrase, name, err)
			}
		}
	}
}

func FuzzParseSeal(f *testing.F) {
	seal, err := os.ReadFile("testdata/changing/" + sealFile)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seal[:len(seal)-sha256.Size])
	f.Fuzz(func(t *testing.T, b []byte) {
		sum := sha256.Sum256(b)
		if entries, err := parseSeal(slices.Concat(b, sum[:])); err == nil && !bytes.Equal(slices.Concat(entries...), b[5:]) {
			t.Error("the entries are not the file")
		}
	})
}
