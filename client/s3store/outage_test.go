package s3store

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/testing/s3test"
)

func respondingRetrier() *retrier {
	return &retrier{patience: patience, warn: func(error) {}, responds: func(context.Context) bool { return true }}
}

func succeed(context.Context) error { return nil }

func failSlowly(context.Context) error {
	time.Sleep(3 * time.Second)
	return errInterrupted
}

func TestOnlyFailuresInARowMakeAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ctx := respondingRetrier(), t.Context()
		for range maxStreak - 1 {
			wantError(t, r.do(ctx, "commit", failSlowly), "responds to others")
		}
		wantError(t, r.do(ctx, "commit", succeed), "")
		for range maxStreak {
			wantError(t, r.streakError(), "")
			wantError(t, r.do(ctx, "open", succeed), "") // another step does not end the row
			wantError(t, r.do(ctx, "commit", failSlowly), "responds to others")
		}

		begun := time.Now()
		for range 1000 {
			wantError(t, r.do(ctx, "commit", failSlowly), "S3 unavailable")
		}
		if took := time.Since(begun); took > patience {
			t.Errorf("the objects after the outage took %v", took)
		}
		wantError(t, r.streakError(), "20 objects in a row")
		wantError(t, r.do(ctx, "clean up", succeed), "")

		time.Sleep(patience)
		wantError(t, r.do(ctx, "commit", succeed), "")
		wantError(t, r.streakError(), "")
	})
}

// With a high concurrency, the broken objects fail one after another, long after the others are done.
func TestScatteredFailuresAreNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := respondingRetrier()
		for range 2 * maxStreak {
			go func() { wantError(t, r.do(t.Context(), "open", failSlowly), "responds to others") }()
			synctest.Wait()
			wantError(t, r.do(t.Context(), "open", succeed), "")
		}
		time.Sleep(2 * patience)
		wantError(t, r.streakError(), "")
	})
}

func TestListingEndsWhenEveryObjectFails(t *testing.T) {
	fake := s3test.StartFake(t)
	for i := range 2 * maxStreak {
		fake.Set(fmt.Sprint("k", i), []byte("x"), nil)
	}
	fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		if strings.HasPrefix(s3test.Key(r), "k") {
			s3test.Refuse(w, http.StatusInternalServerError, "InternalError", "")
		} else {
			next(w, r)
		}
	})
	s := open(t, fake.Server, Config{})
	s.retry.responds = func(context.Context) bool { return true }
	failed := 0
	err := s.List(t.Context(), "", func(key string) bool {
		s.retry.patience = time.Nanosecond
		_, _, err := s.Open(t.Context(), key)
		s.retry.patience = patience // it also limits the reading of a page
		wantError(t, err, "responds to others")
		failed++
		return true
	})
	if wantError(t, err, "S3 unavailable"); failed != maxStreak {
		t.Errorf("got %d failures before the listing ended, want %d", failed, maxStreak)
	}
	if got := names(t, s); len(got) != 2*maxStreak {
		t.Errorf("the next pass listed %d keys, want %d", len(got), 2*maxStreak)
	}
}
