package computecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/cmd/tae-client/internal/output"
	"github.com/tae/tae/compute"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
)

type computeEncryptFlags struct {
	batch, table, output, decimal string
	columns                       []string
	csv                           compute.CSVOptions
}

func computeEncryptCommand(g *app.Global) *cobra.Command {
	f := &computeEncryptFlags{}
	c := &cobra.Command{
		Use:   "encrypt --batch NAME --table NAME -o FILE DATASET [CSV]",
		Short: "Encrypt a CSV file as one table of a dataset",
		Long: `Encrypt a CSV file, or standard input, as one table of a dataset, and print the table's
digest. The file needs a header line, the table's columns and a column of row IDs.
Row IDs are not encrypted. Every kind of problem in the file is reported at once.

A table cannot be decrypted or rotated, and ends with its epoch: keep the CSV.`,
		Example: "  tae-client compute encrypt --batch 2027-01 --table hr -o hr.tab pay.yaml hr.csv",
		Args:    computeArgs(1, 2),
		RunE:    func(c *cobra.Command, args []string) error { return computeExit(f.run(c, g, args)) },
	}
	c.Flags().StringVar(&f.batch, "batch", "", "name shared by the tables of one run, such as the month")
	c.Flags().StringVar(&f.table, "table", "", "name of the table in the dataset")
	c.Flags().StringVarP(&f.output, "output", "o", "", "file for the table")
	c.Flags().StringVar(&f.csv.ID, "id", "", `column of the public row IDs (default: "id", or the only other column)`)
	c.Flags().StringVar(&f.decimal, "decimal", "", "decimal mark, point or comma; needed only for numbers such as 1,234")
	c.Flags().StringArrayVar(&f.columns, "column", nil, "read a column from under another title, as `NAME=TITLE` (repeatable)")
	c.Flags().BoolVar(&f.csv.NumberRows, "number-rows", false, "use the positions of the rows as their IDs")
	c.Flags().BoolVar(&f.csv.EmptyAsZero, "empty-as-zero", false, "read empty cells as 0")
	c.Flags().BoolVar(&f.csv.Round, "round", false, "round excess decimals, halves away from zero")
	c.Flags().StringArrayVar(&f.csv.SkipRows, "skip-row", nil, "ignore rows whose ID or first cell is `LABEL`, such as totals (repeatable)")
	c.Flags().BoolVar(&f.csv.NoTotals, "no-totals", false, "state that no row is a total, even if it equals the sum of others")
	cli.Values(c, "decimal", "point", "comma")
	return c
}

func (f *computeEncryptFlags) run(c *cobra.Command, g *app.Global, args []string) error {
	if f.batch == "" || f.table == "" || f.output == "" {
		return exit.With(exit.Usage, errors.New("--batch, --table and -o are required"))
	}
	d, err := loadDefinition(args[0], compute.ParseDataset)
	if err != nil {
		return err
	}
	in, err := app.OpenInput(args[1:])
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := g.Output(c, f.output, output.File("dataset", args[0]), output.Input(in))
	if err != nil {
		return err
	}
	rows, err := f.read(c, d, in)
	if err != nil {
		return err
	}
	var table *compute.Encrypted
	err = withDataset(c, g, d, func(ctx context.Context, cl *client.Client) error {
		return out.Write(func(w io.Writer) (err error) {
			table, err = compute.Encrypt(ctx, cl, w, d, f.batch, rows)
			return err
		})
	})
	if err != nil {
		return err
	}
	warnOutvoted(c, table.Faulty)
	report := c.OutOrStdout()
	if !out.Atomic() { // the table itself may be on standard output
		report = c.ErrOrStderr()
	}
	_, err = fmt.Fprintf(report, "table %s: %d rows, epoch %d, digest %x\n", f.table, len(rows.IDs), table.Epoch, table.Digest)
	return err
}

func (f *computeEncryptFlags) read(c *cobra.Command, d *compute.Dataset, in *os.File) (*compute.Rows, error) {
	mark, ok := map[string]byte{"": 0, "point": '.', "comma": ','}[f.decimal]
	if !ok {
		return nil, exit.With(exit.Usage, errors.New("--decimal must be point or comma"))
	}
	f.csv.DecimalMark, f.csv.Titles = mark, map[string]string{}
	for _, column := range f.columns {
		name, title, _ := strings.Cut(column, "=")
		if title == "" || f.csv.Titles[name] != "" {
			return nil, exit.With(exit.Usage, fmt.Errorf("--column %q: expected NAME=TITLE, once for each name", column))
		}
		f.csv.Titles[name] = title
	}
	f.csv.Note, f.csv.Warn = fileMessages(c, in.Name())
	rows, err := d.ReadCSV(f.table, in, f.csv)
	if err != nil {
		prefix := in.Name() + ": "
		return nil, exit.With(exit.Input, errors.New(prefix+strings.ReplaceAll(err.Error(), "\n", "\n"+prefix)))
	}
	return rows, nil
}

// fileMessages returns functions that print a note and a warning about a file.
func fileMessages(c *cobra.Command, name string) (note, warn func(string)) {
	return func(text string) { fmt.Fprintf(cli.Notes(c), "note: %s: %s\n", name, text) },
		func(text string) { cli.Warnf(c.ErrOrStderr(), "%s: %s", name, text) }
}
