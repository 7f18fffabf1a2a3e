package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/node/setup"
)

// noteUndo prints the commands that bring back what a revocation has deleted. Granting a pattern
// again from memory would lose its exceptions.
func noteUndo(c *cobra.Command, steps []setup.Step) {
	if len(steps) == 0 {
		return
	}
	fmt.Fprintln(cli.Notes(c), "to give the revoked rights back on this node, run in this order:")
	for _, step := range steps {
		if !step.Adds() {
			step = append(step, "--quiet") // or it would advise to undo the exception that it restores
		}
		fmt.Fprintln(cli.Notes(c), "  "+step.Command(c.Flag("dir").Value.String()))
	}
}
