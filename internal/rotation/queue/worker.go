package queue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/sql/sqlopen"
)

// MinTimeout is the smallest Job.Timeout.
const MinTimeout = time.Second

const (
	// objectAttempts is how often a range is tried for the sake of single objects.
	objectAttempts = 3
	// After a signal, a range has stopGrace to finish, and until stopLimit to be returned.
	stopGrace = 3 * time.Second
	stopLimit = 4500 * time.Millisecond
	timedOut  = "the range timed out"
)

// ErrObsolete, returned by a Rotator, aborts a range without further attempts.
var ErrObsolete = errors.New("the run is obsolete")

// A Rotator rotates one range. With an error it returns what it has counted so far.
type Rotator func(context.Context, Job) (rotation.Tally, error)

// Work rotates ranges, one at a time, until ctx ends. A range that does not finish within
// three more seconds then goes back to the queue. Work returns within five seconds even if
// the queue or the store hangs.
func (q *Queue) Work(ctx context.Context, rotate Rotator) error {
	if err := q.install(ctx); err != nil {
		return err
	}
	host, _ := os.Hostname() // only a label
	id := fmt.Sprintf("%.60s:%d:%x", host, os.Getpid(), time.Now().UnixMicro())
	workers := river.NewWorkers()
	river.AddWorker(workers, &worker{id: id, rotate: rotate, log: q.log})
	runner, err := river.NewClient(riverpgxv5.New(q.pool), &river.Config{
		ID:                  id,
		Schema:              schema,
		Logger:              riverLog(q.log),
		Workers:             workers,
		Queues:              map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 1}},
		FetchOnlyKnownKinds: true,
		PollOnly:            sqlopen.BehindPooler(q.pool), // LISTEN needs a session
		SoftStopTimeout:     stopGrace,
		// River rescues no job before the job's own timeout. The margin lets a worker report
		// a short timeout itself, which doubles the next one.
		JobTimeout:           MinTimeout,
		RescueStuckJobsAfter: 3 * MinTimeout,
		// Submit removes whole runs instead.
		CancelledJobRetentionPeriod: -1,
		CompletedJobRetentionPeriod: -1,
		DiscardedJobRetentionPeriod: -1,
		ReindexerSchedule:           river.NeverSchedule(), // it would need to own the tables
	})
	if err != nil {
		return err
	}
	if err := runner.Start(ctx); err != nil {
		return err
	}
	q.log.Info("waiting for ranges", "worker", runner.ID())
	<-ctx.Done()
	select {
	case <-runner.Stopped():
	case <-time.After(stopLimit):
		q.log.Warn("stopping without a response from the queue or the store; an unfinished range is retried after its timeout")
	}
	return nil
}

type worker struct {
	river.WorkerDefaults[Job]
	id     string
	rotate Rotator
	log    *slog.Logger
}

// Timeout doubles with each attempt that ran out of time, so that large objects finish.
func (*worker) Timeout(job *river.Job[Job]) time.Duration {
	timeout := job.Args.Timeout
	for _, attempt := range job.Errors {
		if strings.HasPrefix(attempt.Error, timedOut) {
			timeout *= 2
		}
	}
	return timeout
}

func (w *worker) Work(ctx context.Context, job *river.Job[Job]) error {
	log := w.log.With("run", job.Args.RunID, "range", job.ID, "attempt", job.Attempt)
	log.Info("range started")
	tally, err := w.rotate(ctx, job.Args)
	nameWorker(tally.Failures, w.id)
	var earlier rotation.Tally
	if json.Unmarshal(job.Output(), &earlier) == nil {
		credit(&tally, earlier)
	}
	if err = errors.Join(w.outcome(ctx, job, tally, err), river.RecordOutput(ctx, tally)); err != nil {
		log.Warn("range not finished", "error", err)
		return workerError{err, w.id}
	}
	log.Info("range done", "moved", tally.Moved, "current", tally.Current, "failed", tally.Failed)
	return nil
}

// outcome returns the error that tells River what to do with the job.
func (w *worker) outcome(ctx context.Context, job *river.Job[Job], tally rotation.Tally, err error) error {
	switch {
	case err == nil && !tally.Retry:
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("%s after %v; the next attempt gets twice as long", timedOut, w.Timeout(job))
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, ErrObsolete):
		return river.JobCancel(err)
	case err != nil:
		return errors.New(rotation.Storable(err.Error()))
	case job.Attempt < objectAttempts:
		return errors.New("some objects failed; their range will be tried again")
	}
	return nil
}
