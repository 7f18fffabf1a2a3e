//go:build system

// Package rotation tests the rotation of stored data, tokens, the retirement of epochs, and
// clusters with many keysets.
package rotation

import (
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestMain(m *testing.M) {
	playRotator()
	e2e.Main(m)
}
