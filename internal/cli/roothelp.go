package cli

import (
	"cmp"

	"github.com/spf13/cobra"
)

// rootHelp completes the help of a program: it says where the manual and the exit codes are.
func rootHelp(root *cobra.Command) {
	root.Long = cmp.Or(root.Long, root.Short) + manualHelp
}

const manualHelp = `

The manual is at https://github.com/tae/tae. The packages install it in
/usr/share/doc/tae-client and /usr/share/doc/tae-node; begin with README.md.
The exit codes are in docs/reference/exit-codes.md.`
