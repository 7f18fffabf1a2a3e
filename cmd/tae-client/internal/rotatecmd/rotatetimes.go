package rotatecmd

import (
	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/app"
)

const newTimesUsage = `give rotated files the present time, for mirrors such as "aws s3 sync" and "cp -u"; a cleanup by age then takes them for new`

// addNewTimes adds --new-times to a command that also takes other locations than files.
func (r *rotateRun) addNewTimes(c *cobra.Command) {
	c.Flags().BoolVar(&r.newTimes, "new-times", false, newTimesUsage)
	c.Args = cobra.MatchAll(c.Args, checkNewTimes)
}

func checkNewTimes(c *cobra.Command, args []string) error {
	switch {
	case len(args) == 0 || namesBucket(args):
		return app.RejectFlags(c, "works only with local files", "new-times")
	case c.Flags().Changed("token-only"):
		return app.RejectFlags(c, "belongs to `rotate apply`, which replaces the file", "new-times")
	}
	return nil
}
