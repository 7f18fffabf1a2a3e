package audit

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

// extend is the allocator of a file system that does not keep a file's size.
func extend(f *os.File, offset, length int64) error { return f.Truncate(offset + length) }

// dirForProbe returns a directory in which the probe alone decides whether space is reserved.
func dirForProbe(t *testing.T) string {
	dir := t.TempDir()
	ends, err := allocationEndsCompression(dir)
	must.Succeed(t, err)
	if ends || runtime.GOOS == "windows" {
		t.Skip("no space is ever reserved here")
	}
	return dir
}

func namesIn(t *testing.T, dir string) (names []string) {
	entries, err := os.ReadDir(dir)
	must.Succeed(t, err)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func TestNoSpaceIsReservedIfThatExtendsTheFile(t *testing.T) {
	dir := dirForProbe(t)
	l, err := OpenWith(dir, "n1", Options{allocate: extend, Warn: func(err error) { t.Error(err) }})
	must.Succeed(t, err)
	fill(t, l, 0, 200)
	must.Succeed(t, l.Close())

	_, err = verify(t, dir)
	must.Succeed(t, err)
	if got := namesIn(t, dir); len(got) != 1 {
		t.Errorf("got %q, want one file", got)
	}
}

func TestProbeOfAllocation(t *testing.T) {
	dir := dirForProbe(t)
	log := new(os.File)
	var probes, reservations int
	diskErr := error(syscall.ENOSPC)
	allocate := whereHarmless(dir, func(f *os.File, _, _ int64) error {
		if f == log {
			reservations++
			return nil
		}
		probes++
		if left := namesIn(t, dir); len(left) > 0 {
			t.Errorf("a crash would leave %q", left)
		}
		return diskErr
	})

	if err := allocate(log, 0, 1); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("got %v, want no reservation while the probe fails", err)
	}
	diskErr = nil
	for range 3 {
		must.Succeed(t, allocate(log, 0, 1))
	}
	if probes != 2 || reservations != 3 {
		t.Errorf("got %d probes and %d reservations, want 2 and 3", probes, reservations)
	}
}

func TestProbesOfACrashAreRemoved(t *testing.T) {
	dir := t.TempDir()
	probe, err := os.CreateTemp(dir, probePattern)
	must.Succeed(t, err)
	must.Succeed(t, probe.Close())
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "probe-notes"), nil, 0o600))

	must.Succeed(t, open(t, dir, "n1", 0).Close())
	if got, want := namesIn(t, dir), []string{fileName("", 1), "probe-notes"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// logWithZeros returns a log as 0.15.0 left it on a file system that extends files. If sound is set, its first
// lines precede the zeros.
func logWithZeros(t *testing.T, sound bool) (dir string) {
	dir = t.TempDir()
	l := open(t, dir, "n1", 0)
	l.mu.Lock()
	l.allocate = extend
	l.reserved = 0
	l.mu.Unlock()
	fill(t, l, 0, 5)
	must.Succeed(t, l.Close())

	if !sound {
		content, err := os.ReadFile(fileName(dir, 1))
		must.Succeed(t, err)
		must.Succeed(t, os.WriteFile(fileName(dir, 1), append(make([]byte, reserveAhead), content...), 0o600))
	}
	if _, err := verify(t, dir); err == nil {
		t.Fatal("the log with zeros verifies")
	}
	return dir
}

func TestLogWithZerosStopsNoNode(t *testing.T) {
	for _, sound := range []bool{true, false} {
		dir := logWithZeros(t, sound)
		l, err := OpenWith(dir, "n1", Options{RetainBytes: 2 * reserveAhead})
		must.Succeed(t, err)
		fill(t, l, 5, 10)
		must.Succeed(t, l.Writable())
		must.Succeed(t, l.Close())

		// Retention must get past such files, or the disk would fill up.
		l, err = OpenWith(dir, "n1", Options{RetainBytes: 2 * reserveAhead})
		must.Succeed(t, err)
		close(l.stop) // so that only this test applies it
		<-l.done
		must.Succeed(t, l.retain())
		must.Succeed(t, l.file.Close())
		if names := namesIn(t, dir); slices.Contains(names, fileName("", 2)) {
			t.Errorf("retention has left %q", names)
		}
	}
}

// The node may have been upgraded and started before its operator follows the advisory.
func TestLogVerifiesWithoutItsZeros(t *testing.T) {
	for _, startsFirst := range []bool{false, true} {
		dir := logWithZeros(t, false)
		start := func(from, to int) {
			l := open(t, dir, "n1", 0)
			fill(t, l, from, to)
			must.Succeed(t, l.Close())
		}
		if startsFirst {
			start(5, 10)
		}

		files, err := Files(dir)
		must.Succeed(t, err)
		for _, name := range files {
			content, err := os.ReadFile(name)
			must.Succeed(t, err)
			must.Succeed(t, os.WriteFile(name, bytes.ReplaceAll(content, []byte{0}, nil), 0o600))
		}

		start(10, 15)
		report, err := verify(t, dir)
		must.Succeed(t, err)
		if len(report.Records) != 1 || report.Records[0].First != 1 {
			t.Errorf("got %+v, want one chain from the first line", report.Records)
		}
	}
}

func TestOnlyReservedZerosAreSkipped(t *testing.T) {
	const opening = `{"kind":"open"}` + "\n"
	for text, zeros := range map[string]int{
		opening:                        0,
		"\x00\x00" + opening:           2,
		"\x00" + opening[3:]:           0,
		"{\x00" + opening:              0,
		"\x00{\"kind\":\"request\"}\n": 0,
		"\x00\x00":                     0,
	} {
		if got := string(withoutReservedZeros([]byte(text))); got != text[zeros:] {
			t.Errorf("%q: got %q", text, got)
		}
	}
}
