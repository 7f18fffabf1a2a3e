package filewatch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A stage watches two files, under a simulated clock.
type stage struct {
	*testing.T
	a, b string

	mu       sync.Mutex
	loaded   []string // the contents of a and b, joined by +
	reported []error
	refuse   error  // returned by each load
	during   func() // called once, when a has been read
}

func watching(t *testing.T, test func(*stage)) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := &stage{T: t, a: filepath.Join(dir, "a"), b: filepath.Join(dir, "b")}
		s.write(s.a, "a1")
		s.write(s.b, "b1")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go Watcher{Files: []string{s.a, s.b}, Settle: Settle, Load: s.load, Report: s.report}.Run(ctx)
		time.Sleep(interval / 2) // the test acts between two looks
		s.expect(10*time.Second, nil, "a1+b1")
		test(s)
	})
}

func (s *stage) load(snapshot Snapshot) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var parts []string
	for _, file := range []string{s.a, s.b} {
		err := snapshot.Of(file).Read(func() error {
			text, err := os.ReadFile(file)
			parts = append(parts, string(text))
			if s.during != nil {
				s.during()
				s.during = nil
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if s.refuse == nil {
		s.loaded = append(s.loaded, strings.Join(parts, "+"))
	}
	return s.refuse
}

func (s *stage) report(err error) {
	s.locked(func() { s.reported = append(s.reported, err) })
}

func (s *stage) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *stage) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *stage) write(file, text string) {
	s.Helper()
	s.check(os.WriteFile(file, []byte(text), 0o600))
}

// expect waits, and checks the loads and the one report, if any, since its last call.
func (s *stage) expect(wait time.Duration, report error, loads ...string) {
	s.Helper()
	time.Sleep(wait)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.loaded, loads) {
		s.Errorf("loaded %.20q, want %.20q", s.loaded, loads)
	}
	if len(s.reported) > 1 || !errors.Is(errors.Join(s.reported...), report) {
		s.Errorf("reported %v, want %v", s.reported, report)
	}
	s.loaded, s.reported = nil, nil
}

func TestUnchangedFilesAreLoadedOnce(t *testing.T) {
	watching(t, func(s *stage) { s.expect(2*patience, nil) })
}

func TestFilesThatChangeTogetherAreLoadedTogether(t *testing.T) {
	watching(t, func(s *stage) {
		s.write(s.a, "a")
		s.expect(Settle-interval, nil)
		s.write(s.a, "a2")
		s.expect(Settle-interval, nil)
		s.write(s.b, "b2")
		s.expect(Settle+interval, nil, "a2+b2")
	})
}

func TestChangeThatKeepsSizeAndTime(t *testing.T) {
	watching(t, func(s *stage) {
		info, err := os.Stat(s.a)
		s.check(err)
		s.write(s.a, "a2")
		s.check(os.Chtimes(s.a, info.ModTime(), info.ModTime()))
		s.expect(Settle+interval, nil, "a2+b1")
	})
}

// A tool that copies the same content again and again must not hold up its loading.
func TestRepeatedCopy(t *testing.T) {
	watching(t, func(s *stage) {
		for range Settle/interval + 1 {
			s.write(s.a+".new", "a2")
			s.check(os.Rename(s.a+".new", s.a))
			time.Sleep(interval)
		}
		s.expect(0, nil, "a2+b1")
	})
}

func TestChangeDuringLoad(t *testing.T) {
	watching(t, func(s *stage) {
		s.locked(func() { s.during = func() { s.write(s.b, "b") } })
		s.write(s.a, "a2")
		s.expect(Settle+2*interval, nil)
		s.write(s.b, "b2")
		s.expect(Settle+interval, nil, "a2+b2")
	})
}

func TestAbsentFile(t *testing.T) {
	watching(t, func(s *stage) {
		s.check(os.Remove(s.a))
		s.expect(2*patience, ErrAbsent)
		s.check(os.Mkdir(s.a, 0o700))
		s.expect(2*Settle, nil)
		s.check(os.Remove(s.a))
		s.write(s.a, "")
		s.expect(Settle+interval, nil, "+b1")
	})
}

func TestFailedLoadIsRepeated(t *testing.T) {
	watching(t, func(s *stage) {
		refusal := errors.New("refused")
		s.locked(func() { s.refuse = refusal })
		s.write(s.a, "a2")
		s.expect(2*patience, refusal)
		s.locked(func() { s.refuse = nil })
		s.expect(patience, nil, "a2+b1")
	})
}

func TestCeaselessChangeIsReported(t *testing.T) {
	watching(t, func(s *stage) {
		for i := range 40 {
			s.write(s.a, fmt.Sprint(i))
			time.Sleep(2 * interval)
		}
		s.expect(Settle, ErrUnfinished, "39+b1")
	})
}

func TestFileCutAtBlock(t *testing.T) {
	watching(t, func(s *stage) {
		block := strings.Repeat("x", blockSize)
		s.write(s.a, block)
		s.expect(patience, ErrUnfinished)
		for _, whole := range []string{block + "\n", block[1:] + "\n", block[1:]} {
			s.write(s.a, whole)
			s.expect(Settle+interval, nil, whole+"+b1")
		}
	})
}

func TestStalledWriter(t *testing.T) {
	watching(t, func(s *stage) {
		writer, err := os.Create(s.a)
		s.check(err)
		defer writer.Close()
		_, err = writer.WriteString("a2")
		s.check(err)
		if !hasWriter(writer) {
			s.Skip("this system does not tell whether a file has a writer")
		}
		s.expect(patience, ErrUnfinished)
		s.check(writer.Close())
		s.expect(Settle+interval, nil, "a2+b1")
	})
}
