package rotatecmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/base/heapfloor"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/liveclient"
	"github.com/tae/tae/internal/rotation/queue"
)

func rotateWorkerCommand(r *rotateRun) *cobra.Command {
	var location string
	var stores []string
	c := &cobra.Command{
		Use:   "worker --queue URL",
		Short: "Rotate ranges from a queue until stopped",
		Long: `Take the ranges that "rotate --queue" has queued and rotate them, one at a time, until
SIGINT or SIGTERM. The worker uses its own client.yaml, which needs the right to rotate,
and its own database and S3 credentials. It opens only databases on the queue's server,
buckets at its own S3 endpoint, and the stores given with --allow-store. SIGHUP reloads
the client's key and cluster file.`,
		Example: `  tae-client rotate worker --queue postgres://rotator@db/queue
  tae-client rotate worker --queue postgres://rotator@db/queue --allow-store /var/backups`,
		Args: cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runRotateWorker(c, r, location, stores) },
	}
	f, o := c.Flags(), &r.options
	f.StringVar(&location, "queue", "", queueUsage)
	f.StringArrayVar(&stores, "allow-store", nil, "also accept ranges of this `STORE`: a directory, sqlite:FILE, or the URL of another database server; repeatable")
	f.Float64Var(&o.Rate, "rate", 0, "maximum objects per second of this worker (default: no limit)")
	f.IntVar(&o.MinResponses, "min-responses", 0, "accept a rotation once `M` tae1 nodes agree (default: 2t-1)")
	f.BoolVar(&o.NoVerify, "no-verify", false, "do not compare the responses of tae1 nodes: one Byzantine node can then destroy objects undetected")
	r.addCompleteFlag(c)
	return c
}

func runRotateWorker(c *cobra.Command, r *rotateRun, location string, stores []string) error {
	defer heapfloor.Hold(app.RotateHeapFloor)()
	if err := errors.Join(r.validate(), app.RejectFlags(c, "belongs to the run; give it to `rotate --queue`", "keyset")); err != nil {
		return err
	}
	hangups, logWriter := cli.Hangups(), cli.NewLogWriter(c.ErrOrStderr())
	defer logWriter.Close()
	c.SetErr(logWriter)
	jobs, err := openQueue(c, location)
	if err != nil {
		return err
	}
	defer jobs.Close()
	allowed := new(queue.Allowlist)
	for _, store := range append(stores, location) {
		if err := allowed.Add(store); err != nil {
			return exit.With(exit.Usage, fmt.Errorf("--allow-store: %w", err))
		}
	}
	logger := queueLogger(c)
	cl, err := r.g.Open(c.Context(), client.WithLogger(logger))
	if err != nil {
		return err
	}
	live := liveclient.New(cl)
	defer live.Close()
	cli.OnHangup(c.Context(), hangups, logger, func() error { return live.Reload(c.Context()) })
	cli.EndsItself(c.Context())
	w := &queue.RangeRotator{Client: live, Sources: r.sources, Allowed: allowed, Options: r.options, Log: logger}
	return jobs.Work(c.Context(), w.Rotate)
}
