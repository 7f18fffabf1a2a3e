//go:build system

package netsim_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/transparent"
)

// scenarioArgs makes another build of these tests run a scenario.
func scenarioArgs(scenario string, seeds int) []string {
	return []string{"-test.v", "-test.run", "^TestScenarios$/^" + scenario + "$", "-seed", fmt.Sprint(*firstSeed), "-seeds", fmt.Sprint(seeds)}
}

// This runs the scenarios of tae3 with transparent groups, which takes a tenth of the
// time. What nodes, clients and the network do to each other does not depend on the
// security of the groups.
func TestTransparent(t *testing.T) {
	testtier.Costly(t)
	if testing.Short() {
		t.Skip("compiles the module again")
	}
	inputs.Declare(t)
	program, err := transparent.Build("..", "./netsim", t.TempDir())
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
			out, err := exec.CommandContext(t.Context(), program, scenarioArgs(s.name, count)...).CombinedOutput()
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
