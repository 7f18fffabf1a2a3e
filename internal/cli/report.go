package cli

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli/exit"
)

// A Report is the outcome of checks.
type Report interface {
	Print(io.Writer) error
	Err() error // nil when no check failed
}

// PrintReport prints a report as text or as one JSON object.
func PrintReport(c *cobra.Command, r Report, asJSON bool) error {
	out := HidePasswords(c.OutOrStdout(), os.Args[1:])
	print := func() error { return r.Print(out) }
	if asJSON {
		print = func() error { return PrintJSON(out, r) }
	}
	if err := print(); err != nil {
		return err
	}
	return exit.With(exit.Config, r.Err())
}
