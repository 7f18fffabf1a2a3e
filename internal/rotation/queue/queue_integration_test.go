//go:build integration

package queue

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/sql/sqlopen"
	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationQueue(t *testing.T) {
	server := sqltest.StartPostgres(t)
	for name, url := range map[string]string{"direct": server.URL, "PgBouncer": server.StartPgBouncer(t, server.NewDatabase(t))} {
		t.Run(name, func(t *testing.T) { t.Parallel(); testQueue(t, url) })
	}
}

func testQueue(t *testing.T, url string) {
	ctx := t.Context()
	pool, err := sqlopen.OpenPool(ctx, url)
	if err != nil {
		t.Fatal(err)
	}
	q, err := New(pool, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer q.Close()
	db := sqltest.Open(t, url)
	jobs := func() int { return sqltest.Value[int](t, db, "SELECT count(*) FROM tae_rotate.river_job") }

	t.Run("a failed plan queues nothing", func(t *testing.T) {
		lost := errors.New("listing failed")
		_, err := q.Submit(ctx, Run{}, time.Minute, func(add func(rotation.Range) error) (rotation.Tally, error) {
			_, err := emptyRanges(2 * insertBatch)(add)
			return rotation.Tally{}, errors.Join(err, lost)
		})
		if _, missing := q.Status(ctx, 0); !errors.Is(err, lost) || missing != ErrNoRun || jobs() != 0 {
			t.Errorf("%v; status: %v; %d jobs", err, missing, jobs())
		}
	})
	t.Run("a slow range gets more time", func(t *testing.T) { testSlowRange(t, q) })
	t.Run("workers are known by store and keyset", func(t *testing.T) { testWorkerKeys(t, q) })
	t.Run("only finished runs are pruned", func(t *testing.T) {
		for want := 1; want <= 2; want++ {
			sqltest.Exec(t, db, "UPDATE tae_rotate.run SET created_at = '2000-01-01'")
			if _, err := q.Submit(ctx, Run{}, time.Minute, emptyRanges(1)); err != nil || jobs() != want {
				t.Errorf("%d jobs, %v; want %d", jobs(), err, want)
			}
		}
	})
	t.Run("a hung worker stops", func(t *testing.T) { testStopWhileHung(t, q, db) })
}

func testWorkerKeys(t *testing.T, q *Queue) {
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error)
	key := func(epoch int) string { return fmt.Sprintf("%064d", epoch) }
	go func() {
		stopped <- q.Work(ctx, func(_ context.Context, job Job) (rotation.Tally, error) {
			return rotation.Tally{WorkerKeys: []string{key(job.Run.Epoch), "no key"}}, nil
		})
	}()
	defer func() { stop(); <-stopped }()
	var last int64
	for _, run := range []Run{{"a", "k", "01", 1}, {"b", "k", "01", 2}, {"a", "k", "02", 3}, {"a", "k", "01", 4}} {
		id, err := q.Submit(ctx, run, time.Minute, emptyRanges(1))
		if err == nil {
			_, err = q.Wait(ctx, id, func(*Status) {})
		}
		if err != nil {
			t.Fatal(err)
		}
		last = id
	}
	if got, err := q.WorkerKeys(ctx, last); err != nil || !slices.Equal(got, []string{key(1), key(4)}) {
		t.Errorf("got %q, %v; want the keys 1 and 4", got, err)
	}
}

func testSlowRange(t *testing.T, q *Queue) {
	id, err := q.Submit(t.Context(), Run{}, MinTimeout, emptyRanges(1))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error)
	go func() {
		stopped <- q.Work(ctx, func(ctx context.Context, _ Job) (rotation.Tally, error) {
			if deadline, _ := ctx.Deadline(); time.Until(deadline) > MinTimeout {
				return rotation.Tally{Current: 4, Moved: 6}, nil
			}
			<-ctx.Done()
			// Under load several attempts time out. With nothing current, they count as one.
			return rotation.Tally{Moved: 3}, ctx.Err()
		})
	}()
	s, err := q.Wait(ctx, id, func(*Status) {})
	stop()
	if err = errors.Join(err, <-stopped); err != nil || s.Ranges.Done != 1 || s.Objects.Moved != 9 || s.Objects.Current != 1 {
		t.Errorf("%+v, %v", s, err)
	}
}

func emptyRanges(count int) Plan {
	return func(add func(rotation.Range) error) (_ rotation.Tally, err error) {
		for range count {
			err = errors.Join(err, add(rotation.Range{}))
		}
		return rotation.Tally{}, err
	}
}

// A lock on the jobs stands for a database that hangs.
func testStopWhileHung(t *testing.T, q *Queue, db *sql.DB) {
	lock, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Rollback()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	err = q.Work(ctx, func(context.Context, Job) (rotation.Tally, error) {
		if _, err := lock.Exec("LOCK tae_rotate.river_job"); err != nil {
			t.Error(err)
		}
		stop()
		<-t.Context().Done() // the store hangs too, so only the limit can end Work
		return rotation.Tally{}, nil
	})
	if err != nil {
		t.Error(err)
	}
}
