package audit

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// stoppedLog returns a closed log of several files.
func stoppedLog(t *testing.T) *Log {
	l := open(t, t.TempDir(), "n1", 4096)
	fill(t, l, 0, 60)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	return l
}

func noRoom() error { return syscall.ENOSPC }

func TestFreeingFullDiskSurvivesCrashes(t *testing.T) {
	crash := errors.New("crash")
	for _, newestIsEmpty := range []bool{false, true} {
		for syncs, crashed := 0, true; crashed; syncs++ {
			l := stoppedLog(t)
			if newestIsEmpty {
				l.number++
				if err := os.WriteFile(fileName(l.dir, l.number), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			left := syncs
			l.retainBytes = 1
			l.sync = func(*os.File) error {
				if left--; left < 0 {
					return crash
				}
				return nil
			}
			crashed = errors.Is(l.withRoom(noRoom), crash)
			pending, _ := l.tombstones()
			for _, r := range pending {
				if info, err := os.Stat(r.tombstone(l.dir)); !crashed && (err != nil || info.Size() > 0) {
					t.Errorf("file %d still takes room: %v", r.number, err)
				}
			}
			open(t, l.dir, "n1", 0).Close()
			report, err := verify(t, l.dir)
			if err != nil {
				t.Fatal(err)
			}
			r := report.Records[0]
			if len(report.Notes) > 0 || r.Expired == 0 || r.First != r.Expired+1 || r.Last <= l.seq {
				t.Errorf("after %d syncs: %+v, %q", syncs, r, report.Notes)
			}
			if entries, _ := os.ReadDir(l.dir); len(entries) != len(r.Files) {
				t.Errorf("after %d syncs: %v", syncs, entries)
			}
		}
	}
}

func TestFullDiskDeletesNothingWithinRetention(t *testing.T) {
	for _, o := range []Options{{}, {RetainAge: time.Hour}, {RetainBytes: 1 << 20}} {
		l := stoppedLog(t)
		l.retainAge, l.retainBytes = o.RetainAge, o.RetainBytes
		if err := l.withRoom(noRoom); !strings.Contains(err.Error(), "audit.retain_bytes") {
			t.Error(err)
		}
		if r, err := verify(t, l.dir); err != nil || r.Records[0].First != 1 {
			t.Errorf("%+v, %v", r, err)
		}
	}
}

func TestTombstoneVector(t *testing.T) {
	hash := strings.Repeat("ab", 32)
	if got := (removal{number: 12, seq: 3456, hash: hash}).tombstone(""); got != "expired-v1-00000012-3456-"+hash {
		t.Error(got)
	}
}

func TestMarkVector(t *testing.T) {
	hash := strings.Repeat("ab", 32)
	name := fileName(t.TempDir(), 12)
	if err := os.WriteFile(name, []byte("expired-v1-00000012-3456-"+hash+"\nthe rest"), 0o600); err != nil {
		t.Fatal(err)
	}
	if r, ok := markedRemoval(name); !ok || r != (removal{12, 3456, hash, true}) {
		t.Error(r, ok)
	}
}

func noRoomForName(string, string) error { return syscall.ENOSPC }

func TestFreeingFullDirectorySurvivesCrashes(t *testing.T) {
	crash := errors.New("crash")
	for syncs, crashed := 0, true; crashed; syncs++ {
		l := stoppedLog(t)
		left := syncs
		l.retainBytes, l.rename = 1, noRoomForName
		l.sync = func(*os.File) error {
			if left--; left < 0 {
				return crash
			}
			return nil
		}
		crashed = errors.Is(l.withRoom(noRoom), crash)
		if info, err := os.Stat(fileName(l.dir, l.number-1)); !crashed && (err != nil || info.Size() > 128) {
			t.Errorf("the last expired file still takes room: %v", err)
		}
		open(t, l.dir, "n1", 0).Close()
		report, err := verify(t, l.dir)
		if err != nil {
			t.Fatal(err)
		}
		if r := report.Records[0]; len(report.Notes) > 0 || r.Expired == 0 || r.First != r.Expired+1 {
			t.Errorf("after %d syncs: %+v, %q", syncs, r, report.Notes)
		}
	}
}

func TestFreeingFullDiskSparesLinkedFiles(t *testing.T) {
	for _, rename := range []func(string, string) error{os.Rename, noRoomForName} {
		l, archive := stoppedLog(t), t.TempDir()
		l.retainBytes, l.rename = 1, rename
		kept := []string{fileName(archive, 1), fileName(archive, 2)}
		err := errors.Join(os.Link(fileName(l.dir, 1), kept[0]), os.Rename(fileName(l.dir, 2), kept[1]), os.Symlink(kept[1], fileName(l.dir, 2)))
		if err := errors.Join(err, l.emptyExpired(), l.emptyExpired()); err != nil {
			t.Fatal(err)
		}
		if pending, _ := l.tombstones(); len(pending) == 0 {
			t.Error("nothing was freed")
		}
		open(t, l.dir, "n1", 0).Close()
		if r, err := VerifyChains(kept); err != nil || r.Records[0].First != 1 || len(r.Records[0].Files) != 2 {
			t.Errorf("%+v, %v", r, err)
		}
	}
}
