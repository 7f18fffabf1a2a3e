package cli

import (
	"fmt"

	"github.com/spf13/cobra"
)

// NoteChange says whether a command with --ensure has changed its subject. The note goes to
// standard error, so that standard output is as without the flag.
func NoteChange(c *cobra.Command, changed bool, subject string) {
	verdict := "unchanged"
	if changed {
		verdict = "changed"
	}
	fmt.Fprintf(Notes(c), "%s: %s\n", verdict, subject)
}
