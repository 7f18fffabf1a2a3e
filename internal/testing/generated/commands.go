package generated

import "github.com/spf13/cobra"

// Commands returns the table of the commands below root, each with its summary. Like --help, it
// leaves out hidden commands.
func Commands(root *cobra.Command) string {
	return Header("Command", "Summary") + commandRows(root)
}

func commandRows(parent *cobra.Command) (rows string) {
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() {
			rows += Row(code(c.CommandPath()), c.Short) + commandRows(c)
		}
	}
	return rows
}
