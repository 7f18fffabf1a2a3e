//go:build system

// Package operations tests installation, membership changes, backups and recovery, and nodes
// under faults.
package operations

import (
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestMain(m *testing.M) {
	e2e.Main(m)
}
