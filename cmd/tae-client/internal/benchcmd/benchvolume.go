package benchcmd

import (
	"fmt"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/bench"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/progressline"
)

func benchVolumeCommand(*app.Global) *cobra.Command {
	var o bench.Options
	var only string
	var asJSON bool
	c := &cobra.Command{
		Use:   "volume",
		Short: "Measure the sector cipher FAST against XTS and Adiantum",
		Long: `Measure the four instantiations of FAST on one core, against golang.org/x/crypto/xts and
lukechampine.com/adiantum (XChaCha12). No cluster is started, so the inherited flags do not apply.

That XTS is portable Go, and much slower than the optimized XTS that LUKS runs. To measure an
optimized one, run "openssl speed -evp aes-256-xts -bytes 4096".`,
		Example: "  tae-client bench volume\n  tae-client bench volume --size 4096 --only FAST-BRW --json",
		Args:    cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if o.Only, err = regexp.Compile(only); err != nil {
				return exit.With(exit.Usage, fmt.Errorf("--only: %w", err))
			}
			progress := progressline.New(c, "steps")
			o.Progress = func(done, total int, what string) { progress.At(int64(done), int64(total), what) }
			report, err := bench.RunVolume(c.Context(), o)
			progress.Clear()
			return finish(c, report, err, asJSON)
		},
	}
	f := c.Flags()
	f.IntSliceVar(&o.Sizes, "size", []int{512, 1024, 4096, 8192}, "message sizes: multiples of 16 from 64 to 1MiB")
	cli.AcceptSizes(f.Lookup("size"))
	f.DurationVar(&o.Duration, "duration", 5*time.Millisecond, "duration of each measurement")
	f.IntVar(&o.Reps, "reps", 21, "repetitions")
	f.StringVar(&only, "only", "", "run only Adiantum and the ciphers matching this regular expression")
	f.BoolVar(&asJSON, "json", false, "print one JSON object")
	return c
}
