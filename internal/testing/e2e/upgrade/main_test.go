//go:build system

// Package upgrade tests clusters and clients that mix this version with the previous release.
package upgrade

import (
	"log"
	"os"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestMain(m *testing.M) {
	if os.Getenv(e2e.PreviousVar) == "" {
		log.Fatalf("%s must name the programs of the previous release; make compat sets it", e2e.PreviousVar)
	}
	e2e.Main(m)
}
