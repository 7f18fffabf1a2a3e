package benchcmd

import (
	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/bench"
	"github.com/tae/tae/internal/cli"
)

func benchComputeCommand(g *app.Global, b *benchFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "compute",
		Short: "Measure computation on encrypted tables, and scalar products",
		Long: `Measure four workloads and check their results; --only selects among them.

  payroll  16,384 rows on a temporary cluster, against the bare arithmetic
  parts    163,840 rows in ten parts, against 16,384
  largest  the largest job: a node's peak memory, and ordinary encryption meanwhile
  dot      scalar products of 30,000 bits, against AES-CTR and Paillier`,
		Example: "  tae-client bench compute\n  tae-client bench compute --only payroll --n 5 --t 3",
		Args:    cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			o, err := b.options(c, g)
			if err != nil {
				return err
			}
			report, err := bench.RunCompute(c.Context(), o)
			return finish(c, report, err, b.json)
		},
	}
}
