package queue

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/liveclient"
	"github.com/tae/tae/internal/rotation"
)

// A RangeRotator rotates ranges with a worker's own client and settings.
type RangeRotator struct {
	Client  *liveclient.Holder
	Sources rotation.Sources
	Allowed *Allowlist
	Options client.RotateOptions
	Log     *slog.Logger
}

// Rotate is a Rotator.
func (r *RangeRotator) Rotate(ctx context.Context, job Job) (rotation.Tally, error) {
	cl, release := r.Client.Acquire()
	defer release()
	k := cl.Keyset(job.Run.Keyset)
	o := r.logged(r.Log.With("run", job.RunID))
	target, err := r.open(ctx, k, job, o.Warn)
	if err != nil {
		return rotation.Tally{}, err
	}
	defer target.Close()
	report, err := rotation.Run(ctx, k, target, o)
	report.WorkerKeys = []string{fmt.Sprintf("%x", cl.PublicKey())}
	return report.Tally, err
}

// logged returns options that log every problem. The queue names only the first ones.
func (r *RangeRotator) logged(log *slog.Logger) rotation.Options {
	o := rotation.Options{RotateOptions: r.Options}
	o.Warn = func(err error) { log.Warn(err.Error()) }
	o.OnUnexamined = func(name, reason string) { log.Warn("item skipped", "name", name, "reason", reason) }
	o.OnResult = func(x rotation.Result) error {
		if x.Notable && x.Err != nil {
			log.Warn("object failed", "name", x.Name, "error", x.Err)
		}
		return nil
	}
	return o
}

func (r *RangeRotator) open(ctx context.Context, keyset *client.Keyset, job Job, warn func(error)) (rotation.Target, error) {
	source := r.Sources[job.Range.Kind]
	switch k, err := keyset.Info(ctx); {
	case err != nil:
		return nil, err
	case k.ID != job.Run.KeysetID:
		return nil, fmt.Errorf("a worker's keyset %s has ID %s, not %s; its client.yaml may be for another cluster", k.Name, k.ID, job.Run.KeysetID)
	case k.Epoch > job.Run.Epoch:
		return nil, fmt.Errorf("%w: epoch %d is active now; rotate again", ErrObsolete, k.Epoch)
	case source == nil:
		return nil, fmt.Errorf("a worker does not support stores of kind %q; upgrade it", job.Range.Kind)
	}
	return source.OpenRange(ctx, job.Range, r.Allowed, warn)
}
