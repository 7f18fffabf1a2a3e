// Package repotest checks the repository as a whole: imports, links, examples and manuals.
package repotest

import (
	"log"
	"os"
	"testing"

	"github.com/tae/tae/internal/testing/inputs"
)

func TestMain(m *testing.M) {
	if err := os.Chdir("../../.."); err != nil {
		log.Fatal(err)
	}
	// go test would look for the files that the tests read in the folder where they began.
	os.Exit(inputs.Run(m.Run))
}
