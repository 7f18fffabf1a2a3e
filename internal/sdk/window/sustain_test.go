package window

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/cluster/lanes"
)

// A pause leaves room for one call. An export takes that, and its requests keep a short queue for a minute.
func TestLongCallSustainsNoWindow(t *testing.T) {
	const patience = 2 * time.Second
	synctest.Test(t, func(t *testing.T) {
		queue := patience
		set := Set{Queueing: func(int, lanes.Lane) (time.Duration, bool) { return queue, true }}
		w := set.Of(Kind{Batch: true, Need: 1}, []int{1})

		paused, _ := w.Enter()
		time.Sleep(patience)
		w.Leave(&paused, lanes.Batch, Lost)

		queue = target(patience) / 2
		if _, admitted := w.Enter(); !admitted {
			t.Fatal("the export was held back")
		}

		lost := 0
		for range time.Minute / patience {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			if p, admitted := w.Enter(); admitted || w.Wait(ctx, &p) == nil {
				w.Leave(&p, lanes.Batch, Served)
			} else {
				lost++
			}
			<-ctx.Done()
			cancel()
		}
		if lost != 1 { // the first, within the memory of the pause
			t.Errorf("%d small batches were lost", lost)
		}
	})
}
