//go:build system

// Package agent tests and measures the agent, and the move from Vault to it.
package agent

import (
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestMain(m *testing.M) {
	e2e.Main(m)
}
