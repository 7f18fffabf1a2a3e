package app

import (
	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/config"
)

// takesURLs is the annotation that AcceptURLs sets.
const takesURLs = "takes-urls"

// AcceptURLs exempts a command from CheckOperands, since one of its operands may be a URL. It must refuse one
// itself where it needs a local path.
func AcceptURLs(c *cobra.Command) {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	c.Annotations[takesURLs] = "yes"
}

// CheckOperands is CheckLocal, unless the command accepts URLs.
func CheckOperands(c *cobra.Command, args []string) error {
	if c.Annotations[takesURLs] != "" {
		return nil
	}
	return CheckLocal(args)
}

// CheckLocal refuses a URL among paths.
func CheckLocal(paths []string) error {
	for _, path := range paths {
		if err := config.CheckLocal(path); err != nil {
			return exit.With(exit.Input, err)
		}
	}
	return nil
}
