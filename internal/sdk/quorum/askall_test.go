package quorum

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// endingContext stays in the moment at which a context is done, but has not yet started the functions of context.AfterFunc.
type endingContext struct {
	context.Context
}

func (endingContext) AfterFunc(func()) (stop func() bool) { return func() bool { return true } }

// Value hides the inner context, which context.AfterFunc would otherwise use directly.
func (endingContext) Value(any) any { return nil }

func TestRequestsOutlastOnlyALiveOperation(t *testing.T) {
	for _, test := range []struct {
		name  string
		ended bool
		want  time.Duration
	}{
		{"the operation has returned", false, Grace},
		{"its context has just ended", true, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			requests, begun := Outlast(endingContext{ctx}), time.Now()
			if test.ended {
				cancel()
			}
			requests.EndAfter(Grace)
			cancel()

			<-requests.Context.Done()
			if got := time.Since(begun); got != test.want {
				t.Errorf("%s: the requests ended after %v, want %v", test.name, got, test.want)
			}
		})
	}
}
