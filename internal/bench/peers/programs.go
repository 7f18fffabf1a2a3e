//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const latestRelease = "cbb1990"

type version int

const (
	before version = iota
	now
	versions
)

// programs are both versions' binaries. Their directory is fixed, so builds are cached.
type programs struct {
	cache string
}

func (p *programs) path(v version, name string) string {
	return filepath.Join(p.cache, [...]string{"bin-" + latestRelease, "now"}[v], name)
}

// buildScript takes the release's commit, which may be empty, and the cache.
const buildScript = `go build -o "$2/now/" ./cmd/tae-client ./cmd/tae-node
[ -n "$1" ] || exit 0
mkdir -p "$2/$1"
git archive -o "$2/source.tar" "$1"
cd "$2/$1"
tar xf ../source.tar
go build -o "$2/bin-$1/" ./cmd/tae-client ./cmd/tae-node`

func (p *programs) build(ctx context.Context, commit string) error {
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	p.cache = filepath.Join(cache, "tae-bench-peers")
	_, err = run(ctx, nil, "sh", "-ec", buildScript, "sh", commit, p.cache)
	return err
}

// usage is what one run of a program took.
type usage struct {
	elapsed, cpu time.Duration
	peakMiB      float64
}

// run runs a program. A nil stdout is /dev/null.
func run(ctx context.Context, stdout io.Writer, args ...string) (usage, error) {
	return runOn(ctx, nil, stdout, args...)
}

// runOn is run with an input, which the program reads from a pipe.
func runOn(ctx context.Context, stdin io.Reader, stdout io.Writer, args ...string) (usage, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, stdout, &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	start := time.Now()
	if err := cmd.Run(); err != nil {
		return usage{}, fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, &stderr)
	}
	state := cmd.ProcessState
	return usage{time.Since(start), state.UserTime() + state.SystemTime(), float64(state.SysUsage().(*syscall.Rusage).Maxrss) / 1024}, nil
}
