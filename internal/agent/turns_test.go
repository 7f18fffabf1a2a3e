package agent

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestOrderOfTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queue turns
		served := make(chan int, 4)
		for i := range cap(served) {
			go func() {
				if queue.Acquire(t.Context(), 1) == nil {
					served <- i
				}
			}()
			synctest.Wait()
		}
		var order []int
		next := func() {
			queue.Release(1)
			order = append(order, <-served)
		}

		next()
		queue.NoteLoss()
		next()
		time.Sleep(newestFirstFor)
		next()
		if !slices.Equal(order, []int{0, 3, 1}) {
			t.Errorf("got %v", order)
		}
	})
}

func TestLargeRequestKeepsItsTurnUntilItLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := turns{free: 1}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go func() { _ = queue.Acquire(ctx, 2) }()
		synctest.Wait()

		begun := time.Now()
		if queue.TryAcquire(1) || queue.Acquire(t.Context(), 1) != nil || time.Since(begun) != time.Second {
			t.Errorf("the small request got its turn after %v", time.Since(begun))
		}
	})
}

// This agent has no client, so asking the nodes would panic.
func TestCallerThatHasGoneGetsNoExplanation(t *testing.T) {
	if err := new(Agent).explain("default", context.Canceled); err != context.Canceled {
		t.Errorf("got %v", err)
	}
}
