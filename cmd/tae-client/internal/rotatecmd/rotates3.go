package rotatecmd

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/rotation/s3"
)

// s3Flags are the settings of the S3 source.
type s3Flags struct{ s3.Source }

var s3WriterFlags = []string{"unconditional", "no-acl", "restart-expiry", "restart-retention", "concurrency"}

func (f *s3Flags) add(c *cobra.Command) {
	addServerFlags(c, &f.Source)
	flags := c.Flags()
	flags.BoolVar(&f.Unconditional, "unconditional", false, "for S3: write without If-Match: a concurrent write can then be lost")
	flags.BoolVar(&f.NoACL, "no-acl", false, "for S3: neither read nor keep the ACLs of objects")
	flags.BoolVar(&f.RestartExpiry, "restart-expiry", false, "for S3: also rotate objects that a lifecycle rule expires, although it then counts their age anew")
	flags.BoolVar(&f.RestartRetention, "restart-retention", false, "for S3: also rotate a bucket that locks each new version in compliance mode")
	flags.BoolVar(&f.AllowUnlistedUploads, "allow-unlisted-uploads", false, "for S3: rotate, and let --check pass, although multipart uploads cannot be listed")
	flags.IntVar(&f.Concurrency, "concurrency", 16, "for S3: objects in progress at once, 1 to 128")
}

func addRotateS3(r *rotateRun, c, worker *cobra.Command) {
	c.Example += "\n  tae-client rotate s3://backups/daily/"
	r.addS3Source(c).add(worker)
}

func (r *rotateRun) addS3Source(c *cobra.Command) *s3Flags {
	app.AcceptURLs(c)
	f := new(s3Flags)
	f.add(c)
	addRegionFlag(c, &f.Source)
	f.UploadWait = c.Flags().Duration("wait-uploads", s3.DefaultUploadWait, "for S3: how long --check waits for open multipart uploads to end")
	c.Args = cobra.MatchAll(c.Args, checkS3Usage)
	r.sources[s3.Kind] = &f.Source
	r.selectors[s3.Kind] = func(args []string) (string, bool) {
		if !namesBucket(args) {
			return "", false
		}
		return args[0], true
	}
	return f
}

func namesBucket(args []string) bool {
	return slices.ContainsFunc(args, s3.IsURL)
}

func checkS3Usage(c *cobra.Command, args []string) error {
	switch {
	case !namesBucket(args):
		return app.RejectFlags(c, "requires s3://BUCKET/PREFIX", append([]string{"endpoint", "region", "instance-role", "wait-uploads", "allow-unlisted-uploads"}, s3WriterFlags...)...)
	case len(args) > 1:
		return exit.With(exit.Usage, errors.New("give one s3://BUCKET/PREFIX, and no files"))
	case c.Flags().Changed("queue"):
		return app.RejectFlags(c, "does not pass through the queue; give it to each `rotate worker`", s3WriterFlags...)
	}
	return app.RejectFlags(c, "works only with local files", "token-only")
}
