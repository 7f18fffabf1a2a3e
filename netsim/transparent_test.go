package netsim_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/transparent"
)

// runTransparent runs a scenario in a build with transparent groups.
func runTransparent(t *testing.T, root, scenario string, seeds int, flags ...string) ([]byte, error) {
	t.Helper()
	groups, err := transparent.BuildFlags(root, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return runScenario(t, root, scenario, seeds, append(flags, groups...)...)
}

// runScenario runs a scenario in another build.
func runScenario(t *testing.T, root, scenario string, seeds int, flags ...string) ([]byte, error) {
	t.Helper()
	args := append([]string{"test", "./netsim", "-vet=off", "-timeout", "24h"}, flags...)
	cmd := exec.CommandContext(t.Context(), "go", append(args, "-v", "-run", "^TestScenarios$/^"+scenario+"$",
		"-seed", fmt.Sprint(*firstSeed), "-seeds", fmt.Sprint(seeds))...)
	cmd.Dir = root
	return cmd.CombinedOutput()
}

// This runs the scenarios of tae3 with transparent groups, which takes a tenth of the
// time. What nodes, clients and the network do to each other does not depend on the
// security of the groups.
func TestTransparent(t *testing.T) {
	if *seeds == 0 {
		testtier.Long(t) // builds the program once more
	}
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range scenarios {
		if !s.tae3 {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			count := 12 / max(1, int(s.epochs))
			if *seeds > 0 {
				count = *seeds
			}
			out, err := runTransparent(t, root, s.name, count)
			if err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			for line := range strings.Lines(string(out)) {
				if strings.Contains(line, " seeds: ") {
					t.Log(strings.TrimSpace(line))
				}
			}
		})
	}
}
