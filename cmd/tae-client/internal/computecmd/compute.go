// Package computecmd has the commands "compute" and "dot".
package computecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/compute"
	"github.com/tae/tae/internal/base/tabular"
	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/progressline"
	"github.com/tae/tae/internal/compute/plan"
)

func Command(g *app.Global) *cobra.Command {
	c := cli.Group(&cobra.Command{
		Use:   "compute",
		Short: "Evaluate approved formulas on encrypted tables",
		Long: `Evaluate approved formulas on encrypted tables. Sources encrypt CSV files, the nodes
compute without seeing inputs or results, and a reader gets only the results.

Sources must follow the protocol: a dishonest one can falsify results and, if it also
sees them, read the other tables of its batch.`,
	})
	c.AddCommand(computeCheckCommand(), computeEncryptCommand(g), computeRunCommand(g))
	return c
}

// computeArgs accepts from least to most arguments.
func computeArgs(least, most int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return exit.With(exit.Usage, fmt.Errorf("usage: %s", c.UseLine()))
		}
		return nil
	}
}

// computeExit gives invalid input its exit code.
func computeExit(err error) error {
	if errors.Is(err, compute.ErrInvalid) && exit.Code(err) == exit.Generic {
		return exit.With(exit.Input, err)
	}
	return err
}

// loadDefinition reads a dataset or a formula.
func loadDefinition[T compute.Dataset | compute.Formula](name string, parse func([]byte) (*T, error)) (*T, error) {
	file, err := textfile.ReadFileExact(name, 4*plan.MaxText) // room for UTF-16 and CRLF
	if err != nil {
		return nil, exit.With(exit.Input, err)
	}
	definition, err := parse(file)
	if err != nil {
		return nil, exit.With(exit.Input, fmt.Errorf("%s: %w", name, err))
	}
	return definition, nil
}

// withDataset calls f with a client for the dataset's keyset, within --timeout if given.
func withDataset(c *cobra.Command, g *app.Global, d *compute.Dataset, f func(context.Context, *client.Client) error) error {
	if g.KeysetGiven && g.Keyset != d.Keyset() {
		return exit.With(exit.Usage, fmt.Errorf("--keyset is %s, but the dataset names %s; omit the flag", g.Keyset, d.Keyset()))
	}
	if g.Receipts != "" {
		return exit.With(exit.Usage, errors.New("nodes issue no receipts for compute requests; omit --receipts"))
	}
	g.Keyset, g.KeysetGiven = d.Keyset(), true
	bar := progressline.New(c, "parts")
	defer bar.Clear()
	ctx := withPartProgress(c, bar)
	cl, err := g.Open(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	if g.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, g.Timeout)
		defer cancel()
	}
	return f(ctx, cl)
}

// withPartProgress reports the parts of a large table: as a bar on a terminal, else as notes.
func withPartProgress(c *cobra.Command, bar *progressline.Progress) context.Context {
	return compute.WithProgress(c.Context(), func(done, parts int) {
		switch {
		case bar == nil && parts > 1:
			fmt.Fprintf(cli.Notes(c), "part %d of %d\n", done, parts)
		case done < parts:
			bar.At(int64(done), int64(parts), "")
		default:
			bar.Clear()
		}
	})
}

func warnOutvoted(c *cobra.Command, nodes []string) {
	if len(nodes) > 0 {
		cli.Warnf(c.ErrOrStderr(), "ignored invalid responses from %s", strings.Join(nodes, ", "))
	}
}

func computeCheckCommand() *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:   "check DATASET [FORMULA]",
		Short: "Check a dataset and a formula, and print their policy entries",
		Long: `Check a dataset and a formula offline. Prints the terms and the bound of each output, what
else it reveals to the reader, and the rights for access.yaml or policy.yaml by which operators
approve them. In the terms, every value is an integer in units of its last decimal.`,
		Example: "  tae-client compute check pay.yaml pay.formula",
		Args:    computeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			report, err := checkDefinitions(args)
			if err != nil {
				return err
			}
			if asJSON {
				return cli.PrintJSON(c.OutOrStdout(), report)
			}
			return report.print(c.OutOrStdout())
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return c
}

type formulaReport struct {
	SchemaVersion int             `json:"schema_version"`
	Keyset        string          `json:"keyset"`
	Dataset       string          `json:"dataset"`
	Formula       string          `json:"formula,omitempty"`
	Outputs       []formulaOutput `json:"outputs,omitempty"`
}

type formulaOutput struct {
	Name     string   `json:"name"`
	Sum      bool     `json:"sum"`
	Decimals int      `json:"decimals"`
	Bound    string   `json:"bound"`
	Terms    []string `json:"terms"`
	Divisor  []string `json:"divisor,omitempty"`
	Reveals  []string `json:"reveals,omitempty"`
}

func checkDefinitions(files []string) (*formulaReport, error) {
	d, err := loadDefinition(files[0], compute.ParseDataset)
	if err != nil {
		return nil, err
	}
	r := &formulaReport{SchemaVersion: 1, Keyset: d.Keyset(), Dataset: fmt.Sprintf("%x", d.Hash())}
	if len(files) == 1 {
		return r, nil
	}
	f, err := loadDefinition(files[1], d.ParseFormula)
	if err != nil {
		return nil, err
	}
	r.Formula = fmt.Sprintf("%x", f.Hash())
	for _, o := range f.Outputs() {
		r.Outputs = append(r.Outputs, formulaOutput{o.Name, o.Sum, o.Decimals, tabular.FormatNumber(o.Bound, o.Decimals), o.Terms, o.Divisor, o.Reveals})
	}
	return r, nil
}

func joinTerms(terms []string) string {
	if terms == nil {
		return "a constant"
	}
	return strings.ReplaceAll(strings.Join(terms, " + "), "+ -", "- ")
}

func (r *formulaReport) print(w io.Writer) error {
	var b strings.Builder
	for _, o := range r.Outputs {
		reveals := "a value for each row"
		if o.Sum {
			reveals = "one total"
		}
		fmt.Fprintf(&b, "%s: %s, %d decimals, magnitude at most %s\n  %s\n", o.Name, reveals, o.Decimals, o.Bound, joinTerms(o.Terms))
		if o.Divisor != nil {
			fmt.Fprintf(&b, "  divided by %s\n", joinTerms(o.Divisor))
		}
		for _, more := range o.Reveals {
			fmt.Fprintf(&b, "  the reader also learns %s\n", more)
		}
	}
	fmt.Fprintf(&b, "policy of each source, under keyset %s:\n  compute: {write: [%s]}\n", r.Keyset, r.Dataset)
	if r.Formula != "" {
		fmt.Fprintf(&b, "policy of the reader:\n  compute: {run: [%s]}\n", r.Formula)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
