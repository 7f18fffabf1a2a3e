package inventory

import (
	"context"
	"log/slog"
	"reflect"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/liveclient"
)

const (
	// pollEvery is how soon a new epoch or a changed file is noticed.
	pollEvery = 2 * time.Second
	// retryEvery is how often a report is offered to a node that did not accept it.
	retryEvery = 30 * time.Second
	// repeatEvery bounds how long a node lacks a report that it lost in a restart.
	repeatEvery = 15 * time.Minute
)

// A Watcher makes a pass after each new epoch, after each change of the inventory, and
// periodically.
type Watcher struct {
	File     string
	Client   *liveclient.Holder
	Options  Options
	Interval time.Duration   // from the end of a clean pass to the next
	Wake     <-chan struct{} // starts a pass
	OnPass   func(*Summary)
	Log      *slog.Logger

	checked    *Inventory // by last
	last       *Summary
	next, sent time.Time
	retried    time.Time
	backoff    time.Duration // after passes that were not clean
}

// Run works until ctx ends. It logs errors and tries again.
func (w *Watcher) Run(ctx context.Context) {
	for logged := ""; ctx.Err() == nil; {
		c, release := w.Client.Acquire()
		err := w.step(ctx, c)
		release()
		if err == nil {
			logged = ""
		} else if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			w.Log.Error("rotation and reports are suspended", "error", err)
		}
		select {
		case <-ctx.Done():
		case <-w.Wake:
			w.next = time.Time{}
		case <-time.After(min(pollEvery, w.Interval)):
		}
	}
}

// step never falls back on an earlier inventory: the edit that broke the file may have been
// meant to add a forgotten store.
func (w *Watcher) step(ctx context.Context, c *client.Client) error {
	inv, err := Load(w.File)
	if err != nil {
		return err
	}
	active, err := c.Keyset(inv.Keyset).Info(ctx)
	switch {
	case err != nil:
		return err
	case !reflect.DeepEqual(inv, w.checked) || active.Epoch > w.last.Epoch:
		w.backoff = 0
		return w.pass(ctx, c, inv)
	case !time.Now().Before(w.next):
		return w.pass(ctx, c, inv)
	case time.Since(w.sent) >= repeatEvery:
		w.sent = time.Now()
		return w.last.Send(ctx, c)
	case time.Since(w.retried) >= retryEvery:
		w.retried = time.Now()
		return w.last.sendMissing(ctx, c)
	}
	return nil
}

func (w *Watcher) pass(ctx context.Context, c *client.Client, inv *Inventory) error {
	s, err := inv.Run(ctx, c, w.Options)
	if err != nil {
		return err
	}
	if now, err := Load(w.File); s.Clean() && !reflect.DeepEqual(now, inv) {
		return err // the next step covers what was added meanwhile
	}
	pause := w.Interval
	if s.Clean() {
		w.backoff = 0
	} else {
		w.backoff = min(max(2*w.backoff, pollEvery, time.Since(s.Began)), w.Interval)
		pause = w.backoff
	}
	w.checked, w.last, w.next, w.sent = inv, s, time.Now().Add(pause), time.Now()
	err = s.Send(ctx, c)
	w.OnPass(s)
	return err
}
