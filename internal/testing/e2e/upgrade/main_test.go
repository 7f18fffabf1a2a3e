//go:build system

// Package upgrade tests clusters and clients that mix this version with an earlier one.
package upgrade

import (
	"log"
	"os"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestMain(m *testing.M) {
	if os.Getenv(e2e.PreviousVar) == "" {
		log.Fatalf("%s must name the programs of an earlier commit; make compat sets it for each release", e2e.PreviousVar)
	}
	e2e.Main(m)
}
