package store

import (
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/tae/tae/internal/disk"
)

// A crash while the mark is made anew, at whatever step, does not make the directory look
// like a copy; a copy does.
func TestMarkCrash(t *testing.T) {
	for k := 1; ; k++ {
		d := disk.NewSim()
		s, err := NewSealer(d, pass("right"), cheap)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := Mark(s); err != nil {
				t.Fatal(err)
			}
		}
		d.CrashAfter(k)
		done := Mark(s) == nil
		for seed := range uint64(8) {
			again := d.Restart(seed)
			s, err := OpenSealer(again, pass("right"))
			if err != nil {
				t.Fatal(err)
			}
			if old, err := Restored(s); old || err != nil {
				t.Errorf("step %d, seed %d: looks like a copy: %v", k, seed, err)
			}
			if s, err = OpenSealer(again.Copy(), pass("right")); err != nil {
				t.Fatal(err)
			}
			if old, _ := Restored(s); !old {
				t.Errorf("step %d: a copy is not told", k)
			}
		}
		if done {
			return
		}
	}
}

func TestMarkOnRealDisk(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux detects copies")
	}
	const fsGroup = "chown -R $(id -u):$(id -g) node && chmod -R g+rwX node && chmod g+s node"
	// File times advance in ticks, and each step must fall into a later one.
	const tick = "touch a b; until [ b -nt a ]; do touch b; done; "
	for name, c := range map[string]struct {
		renewals int // after the backup
		script   string
		restored bool
	}{
		"untouched":                    {0, "true", false},
		"fsGroup":                      {0, fsGroup, true},
		"overwritten with its times":   {0, "cp -a backup/. node", true},
		"renewed":                      {2, "true", false},
		"moved":                        {0, "mv node x && mv x node", false},
		"replaced by the backup":       {0, "rm -r node && cp -a backup node", true},
		"mark recreated":               {0, "rm node/*.mark && touch node/incarnation.mark", true},
		"overwritten":                  {0, "cp -r backup/. node", true},
		"hard links":                   {0, "mv node x && cp -al x node", true},
		"overwritten after an erasure": {1, "cp -a backup/. node", true},
		"overwritten after two":        {2, "cp -a backup/. node", true},
		"only the record comes back":   {2, "cp -a backup/incarnation.tae node", true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			shell := func(script string) error {
				cmd := exec.Command("sh", "-c", tick+script)
				cmd.Dir = dir
				return cmd.Run()
			}
			open := func() *Sealer {
				root, err := disk.OS(filepath.Join(dir, "node"))
				must(err)
				t.Cleanup(func() { root.Close() })
				s, err := OpenOrNew(root, pass("right"), cheap)
				must(err)
				return s
			}
			must(shell("mkdir node"))
			must(Mark(open()))
			must(shell("cp -a node backup"))
			for range c.renewals {
				must(Renew(open()))
			}
			must(shell(c.script))
			for range 2 { // renewing does not change the verdict
				if got, err := Restored(open()); got != c.restored || err != nil {
					t.Errorf("restored: %v, %v", got, err)
				}
				must(Renew(open()))
			}
		})
	}
}

func TestKindsOfMark(t *testing.T) {
	d := disk.NewSim()
	s, err := NewSealer(d, pass("right"), cheap)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name      string
		change    func(*Sealer) error
		firstByte byte
		restored  bool
	}{
		{"a copy's first start", MarkCopy, 2, true},
		{"an erasure in it", Renew, 3, true},
		{"its confirmation", Mark, 0, false},
		{"a later erasure", Renew, 1, false},
	} {
		if err := step.change(s); err != nil {
			t.Fatal(err)
		}
		record, err := s.Read(recordFile)
		if err != nil {
			t.Fatal(err)
		}
		if got := record.Expose()[0]; got != step.firstByte {
			t.Errorf("%s: the record begins with %d, want %d", step.name, got, step.firstByte)
		}
		if restored, err := Restored(s); restored != step.restored || err != nil || !Continuous(s) {
			t.Errorf("%s: restored: %v, %v; continuous: %v", step.name, restored, err, Continuous(s))
		}

		copied, err := OpenSealer(d.Copy(), pass("right"))
		if err != nil {
			t.Fatal(err)
		}
		if restored, _ := Restored(copied); !restored || Continuous(copied) {
			t.Errorf("%s: a copy is restored: %v, and continuous: %v", step.name, restored, Continuous(copied))
		}
	}
}
