package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/compute"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/exit"
	"github.com/tae/tae/internal/output"
	"github.com/tae/tae/internal/tabular"
)

type computeEncryptFlags struct{ batch, table, output, id, decimal string }

func computeEncryptCommand(g *global) *cobra.Command {
	f := &computeEncryptFlags{}
	c := &cobra.Command{
		Use:   "encrypt --batch NAME --table NAME -o FILE DATASET [CSV]",
		Short: "Encrypt a CSV file as one table of a dataset",
		Long: `Encrypt a CSV file, or standard input, as one table of a dataset, and print the table's
digest. The file needs a header line, the table's columns and a column of row IDs.
Row IDs are not encrypted.

A table cannot be decrypted or rotated, and ends with its epoch: keep the CSV.`,
		Example: "  tae-client compute encrypt --batch 2027-01 --table hr -o hr.tab pay.yaml hr.csv",
		Args:    computeArgs(1, 2),
		RunE:    func(c *cobra.Command, args []string) error { return computeExit(f.run(c, g, args)) },
	}
	c.Flags().StringVar(&f.batch, "batch", "", "name shared by the tables of one run, such as the month")
	c.Flags().StringVar(&f.table, "table", "", "name of the table in the dataset")
	c.Flags().StringVarP(&f.output, "output", "o", "", "file for the table")
	c.Flags().StringVar(&f.id, "id", "", `column of the public row IDs (default: "id", or the only other column)`)
	c.Flags().StringVar(&f.decimal, "decimal", "", "decimal mark, point or comma; needed only for numbers such as 1,234")
	cli.Values(c, "decimal", "point", "comma")
	return c
}

func (f *computeEncryptFlags) run(c *cobra.Command, g *global, args []string) error {
	if f.batch == "" || f.table == "" || f.output == "" {
		return exit.With(exit.Usage, errors.New("--batch, --table and -o are required"))
	}
	d, err := loadDefinition(args[0], compute.ParseDataset)
	if err != nil {
		return err
	}
	in, err := openInput(args[1:])
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := g.output(c, f.output, output.File("dataset", args[0]), output.Input(in))
	if err != nil {
		return err
	}
	rows, err := f.read(c, d, in)
	if err != nil {
		return err
	}
	var table *compute.Encrypted
	err = g.withDataset(c, d, func(ctx context.Context, cl *client.Client) error {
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
	note := func(text string) { fmt.Fprintf(cli.Notes(c), "note: %s: %s\n", in.Name(), text) }
	rows, err := d.ReadCSV(f.table, in, compute.CSVOptions{ID: f.id, DecimalMark: mark, Note: note})
	if errors.Is(err, tabular.ErrAmbiguous) {
		err = fmt.Errorf("%w; pass --decimal point or --decimal comma", err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", in.Name(), err)
	}
	return rows, nil
}
