package e2e

import (
	"debug/buildinfo"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/workspace"
)

// Bin is the directory with tae-node and tae-client. Main sets it.
var Bin string

// PreviousVar names a directory with tae-node and tae-client of an earlier commit, with which
// this one must get along (docs/design/testing.md).
const PreviousVar = "TEST_TAE_E2E_OLD"

// Main is the TestMain of a package whose tests run the programs.
func Main(m *testing.M) {
	flag.Parse()
	s3test.IsolateEnvironment()
	// For the clusters that this process initializes.
	store.DefaultSealCost.Time, store.DefaultSealCost.MemoryKiB = 1, 64
	if Bin = os.Getenv("TEST_TAE_E2E_BIN"); Bin != "" { // several runs share one build
		os.Exit(inputs.Run(m.Run))
	}
	dir, err := os.MkdirTemp("", "tae-e2e-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	Bin = dir
	flags := []string{workspace.CheapSeals}
	if flag.Lookup("test.bench").Value.String() != "" {
		// Benchmarks measure the programs as released.
		flags = nil
		os.Setenv("CGO_ENABLED", "0")
	}
	if err := workspace.Build(dir, flags, "tae-node", "tae-client"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := inputs.Run(m.Run)
	os.RemoveAll(dir)
	os.Exit(code)
}

// SkipWithCgo skips a test of what the programs do only if they are built as released, without cgo.
// The reason says what differs with cgo.
func SkipWithCgo(t testing.TB, reason string) {
	t.Helper()
	info, err := buildinfo.ReadFile(filepath.Join(Bin, "tae-client"))
	OrFatal(t, err)
	if slices.Contains(info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "1"}) {
		t.Skip("needs CGO_ENABLED=0: with cgo,", reason)
	}
}
