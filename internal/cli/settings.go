package cli

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cluster/config"
)

// SettingsCommand makes `config show` of a program, whose settings load reads.
func SettingsCommand(use, example string, load func() ([]config.Setting, error)) *cobra.Command {
	var effective, asJSON bool
	c := &cobra.Command{
		Use:   use,
		Short: "Show the settings and where each comes from",
		Long: `Show each configured setting and its source. With --effective, include defaults. Flags
override environment variables, which override the file; the last column names the
variable. Run this command in the same environment as the program itself.`,
		Example: example,
		Args:    NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			list, err := load()
			if err != nil {
				return err
			}
			if !effective {
				list = slices.DeleteFunc(list, func(s config.Setting) bool { return s.From == config.Default })
			}
			if asJSON {
				return PrintJSON(c.OutOrStdout(), struct {
					Schema   int              `json:"schema_version"`
					Settings []config.Setting `json:"settings"`
				}{1, list})
			}
			return config.PrintSettings(c.OutOrStdout(), list)
		},
	}
	c.Flags().BoolVar(&effective, "effective", false, "also show settings that have their default")
	c.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return c
}
