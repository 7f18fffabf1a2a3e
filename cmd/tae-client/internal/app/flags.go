package app

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli/exit"
)

// RejectFlags returns a usage error if one of the named flags was given. The reason follows its name.
func RejectFlags(c *cobra.Command, reason string, names ...string) error {
	if i := slices.IndexFunc(names, c.Flags().Changed); i >= 0 {
		return exit.With(exit.Usage, fmt.Errorf("--%s %s", names[i], reason))
	}
	return nil
}

// TrimNames removes the spaces around the elements of a comma-separated flag.
func TrimNames(names []string) (trimmed []string) {
	for _, name := range names {
		trimmed = append(trimmed, strings.TrimSpace(name))
	}
	return trimmed
}
