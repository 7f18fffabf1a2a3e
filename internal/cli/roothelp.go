package cli

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli/exit"
)

// rootHelp completes the help of a program: it says where the manual is, and ends with the exit codes.
func rootHelp(root *cobra.Command) {
	root.Long = cmp.Or(root.Long, root.Short) + manualHelp
	help := root.HelpFunc()
	root.SetHelpFunc(func(shown *cobra.Command, args []string) {
		help(shown, args)
		if shown == root {
			fmt.Fprintf(root.OutOrStdout(), "\n%s\n", exit.Help())
		}
	})
}

const manualHelp = `

The manual is at https://github.com/tae/tae. The packages install it in
/usr/share/doc/tae-client and /usr/share/doc/tae-node; begin with README.md.`
