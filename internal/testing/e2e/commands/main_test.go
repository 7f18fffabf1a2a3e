//go:build system

// Package commands tests the command scripts of this tree and of each release, pipes, the
// Compose file and the release archive.
package commands

import (
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestMain(m *testing.M) {
	playBaseline()
	e2e.Main(m)
}
