package columncmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
)

type columnQuery struct {
	*columnFlags
	column.Query
	where, encrypted []string
}

func columnQueryCommand(f *columnFlags) *cobra.Command {
	q := &columnQuery{columnFlags: f}
	c := &cobra.Command{
		Use:   "query",
		Short: "Search a table and print the decrypted rows",
		Long: `Search a table and print the decrypted rows as CSV with a header. Text that a spreadsheet
would run gets a leading apostrophe; --json is exact, and tells NULL from empty text.

Conditions are joined by AND: C = V (or <>, <, <=, >, >=), C IN (V, W), C BETWEEN V AND W,
C IS [NOT] NULL. Put text in 'single quotes', and write bytes as x'00ff'. If no index serves
a condition, every row is decrypted.`,
		Example: "  tae-client column query --db sqlite:app.db --table staff --where 'salary between 3000 and 9000' --order-by salary --limit 10",
		Args:    cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := q.parse(c); err != nil {
				return exit.With(exit.Usage, err)
			}
			return f.connect(c, func(config column.Config) error { return q.run(c, config) })
		},
	}
	flags := c.Flags()
	flags.StringArrayVar(&q.where, "where", nil, "`CONDITIONS` that rows must meet; may be repeated")
	flags.StringSliceVar(&q.Columns, "select", nil, "comma-separated `COLUMNS` to print (default: all)")
	flags.StringVar(&q.OrderBy, "order-by", "", "`COLUMN` to sort by")
	flags.BoolVar(&q.Descending, "desc", false, "sort in descending order")
	flags.IntVar(&q.Limit, "limit", 0, "print at most `N` rows")
	flags.StringSliceVar(&q.encrypted, "require-encrypted", nil, "fail if the database presents one of these `COLUMNS` as plain")
	return c
}

func (q *columnQuery) parse(c *cobra.Command) error {
	if q.Limit < 1 && c.Flags().Changed("limit") {
		return errors.New("--limit must be at least 1")
	}
	q.Columns = app.TrimNames(q.Columns)
	for _, text := range q.where {
		conditions, err := parseWhere(text)
		if err != nil {
			return fmt.Errorf("--where: %w", err)
		}
		q.Where = append(q.Where, conditions...)
	}
	return nil
}

func (q *columnQuery) run(c *cobra.Command, config column.Config) error {
	config.Warn = printWarning(c)
	table, err := column.Open(c.Context(), config, app.TrimNames(q.encrypted)...)
	if err != nil {
		return err
	}
	result, err := table.Select(c.Context(), q.Query)
	if err != nil {
		return err
	}
	if q.json {
		return writeJSON(c.OutOrStdout(), table, result)
	}
	return writeCSV(c.OutOrStdout(), table, result)
}
