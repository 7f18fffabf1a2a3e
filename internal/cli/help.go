package cli

import "github.com/spf13/cobra"

// AddSection adds commands to parent, whose help lists them under "TITLE Commands:".
func AddSection(parent *cobra.Command, title string, commands ...*cobra.Command) {
	parent.AddGroup(&cobra.Group{ID: title, Title: title + " Commands:"})
	for _, c := range commands {
		c.GroupID = title
	}
	parent.AddCommand(commands...)
}
