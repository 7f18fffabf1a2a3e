package benchcmd

import (
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/bench"
)

// runWAN is bench with --rtt, whose cluster and workloads are fixed.
func (b *benchFlags) runWAN(c *cobra.Command, g *app.Global, rtt time.Duration) error {
	var others []string
	c.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains([]string{"rtt", "only", "json", "quiet"}, f.Name) {
			others = append(others, f.Name)
		}
	})
	if err := app.RejectFlags(c, "does not work with --rtt, which measures fixed workloads on its own cluster", others...); err != nil {
		return err
	}
	o, err := b.options(c, g)
	if err != nil {
		return err
	}
	report, err := bench.RunWAN(c.Context(), o, rtt)
	return finish(c, report, err, b.json)
}
