//go:build system

// Package data tests encrypted columns, volumes and computation.
package data

import (
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestMain(m *testing.M) {
	e2e.Main(m)
}
