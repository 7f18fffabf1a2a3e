// Package testtier tells a test how much work the current run asks for.
// docs/design/testing.md describes the tiers.
package testtier

import (
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/tae/tae/internal/testing/inputs"
)

// FullSize reports whether the run asks for sizes that are too large for CI.
func FullSize() bool { return os.Getenv("TEST_TAE_FULL_SIZE") != "" }

// Pick returns long in the long tier and at full size, and quick otherwise.
func Pick[T any](t testing.TB, quick, long T) T {
	t.Helper()
	if os.Getenv("TEST_TAE_LONG") != "" || FullSize() {
		return long
	}
	return quick
}

// Sampling reports whether a sweep may try only a sample of its cases, which is so in a plain go test.
// .ci/run, the long tier and the race detector's run get every case.
func Sampling(t testing.TB) bool {
	t.Helper()
	plain := ciRun() == "" && !raceDetector()
	return Pick(t, plain, false)
}

// Sample returns sample if Sampling reports true, and otherwise whole.
func Sample[T any](t testing.TB, sample, whole T) T {
	t.Helper()
	if Sampling(t) {
		return sample
	}
	return whole
}

// ciRun is "quick" under .ci/run, "full" under .ci/run --full, and otherwise empty.
// It selects tests and whole sweeps, but not the long sizes.
func ciRun() string { return os.Getenv("TEST_TAE_CI") }

// SkipsCostly reports whether Costly skips, for a test of which only a part is costly.
func SkipsCostly() bool { return ciRun() == "quick" }

// Costly keeps a test out of .ci/run without --full. That run's last lines name the callers.
func Costly(t testing.TB) {
	t.Helper()
	if SkipsCostly() {
		t.Skip("runs under .ci/run --full")
	}
}

// Slow keeps a test of about a second or more out of the quick loop, go test -short. The race
// detector's run is short too, and keeps the test.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() && !raceDetector() {
		t.Skip("runs without -short, and with the race detector")
	}
}

func raceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// Program returns the path of an outside program. A missing program fails the test,
// because a skipped integration test would look like a passed one. Since the program may read
// any file, the test then depends on the whole module.
func Program(t testing.TB, name string) string {
	t.Helper()
	inputs.Declare(t)
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%v; run .ci/install, then make test-integration", err)
	}
	return path
}

// Installed reports whether an outside program that only a part of a test needs is there. Under .ci/run, a missing
// one fails the test, as with Program.
func Installed(t testing.TB, name string) bool {
	t.Helper()
	_, err := exec.LookPath(name)
	if err != nil && ciRun() != "" {
		t.Fatalf("%v; run .ci/install", err)
	}
	return err == nil
}
