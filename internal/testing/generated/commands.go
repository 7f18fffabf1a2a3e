package generated

import (
	"strings"

	"github.com/spf13/cobra"
)

// Commands returns a table of a program's commands, in the order of its help.
func Commands(program *cobra.Command) string {
	return Header("Command", "Purpose") + commandRows(program)
}

func commandRows(parent *cobra.Command) (rows string) {
	sections := append(parent.Groups(), &cobra.Group{}) // the last has the commands of no section
	for _, section := range sections {
		for _, c := range parent.Commands() {
			if c.GroupID != section.ID || !c.IsAvailableCommand() {
				continue
			}
			name := strings.TrimPrefix(c.CommandPath(), c.Root().Name()+" ")
			rows += Row(code(name), c.Short) + commandRows(c)
		}
	}
	return rows
}
