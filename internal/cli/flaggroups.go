package cli

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A FlagGroup is a section of a command's help. A flag may be in several.
type FlagGroup struct {
	Title string
	Flags []string
}

// GroupFlags makes the help of c list each group under "TITLE Flags:", after its other flags.
// Subcommands keep the usual help.
func GroupFlags(c *cobra.Command, groups ...FlagGroup) {
	usage := new(cobra.Command).UsageFunc()
	c.SetUsageFunc(func(shown *cobra.Command) error {
		if shown == c {
			c.SetUsageTemplate(strings.Replace(new(cobra.Command).UsageTemplate(), ".LocalFlags.FlagUsages", strconv.Quote(groupedUsages(c, groups)), 1))
			defer c.SetUsageTemplate("")
		}
		return usage(shown)
	})
}

func groupedUsages(c *cobra.Command, groups []FlagGroup) string {
	usages := func(in func(name string) bool) string {
		set := pflag.NewFlagSet("", pflag.ContinueOnError)
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if in(f.Name) {
				set.AddFlag(f)
			}
		})
		return set.FlagUsages()
	}
	text := usages(func(name string) bool {
		return !slices.ContainsFunc(groups, func(g FlagGroup) bool { return slices.Contains(g.Flags, name) })
	})
	for _, g := range groups {
		text += "\n" + g.Title + " Flags:\n" + usages(func(name string) bool { return slices.Contains(g.Flags, name) })
	}
	return text
}
