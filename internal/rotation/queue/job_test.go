package queue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/riverqueue/river"
	"github.com/riverqueue/river/rivertype"

	"github.com/tae/tae/internal/rotation"
)

// Jobs outlive the program that queued them.
func TestJobFormatVersion1(t *testing.T) {
	const frozen = `{"run_id":7,"run":{"store":"s","keyset":"k","keyset_id":"ab","epoch":2},` +
		`"range":{"kind":"sql","settings":{},"after":"1","through":"2"},"timeout_ns":1000000000}`
	want := Job{7, Run{"s", "k", "ab", 2}, rotation.Between("sql", []byte("{}"), []string{"1", "2"})[1], time.Second}
	var got Job
	if err := json.Unmarshal([]byte(frozen), &got); err != nil || !reflect.DeepEqual(got, want) || got.Kind() != "tae_rotate_range_v1" {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestOutcome(t *testing.T) {
	live := t.Context()
	expired, cancel := context.WithTimeout(live, 0)
	defer cancel()
	history := []rivertype.AttemptError{{Error: timedOut}, {Error: "no quorum"}, {Error: timedOut}}
	for _, c := range []struct {
		ctx     context.Context
		attempt int
		tally   rotation.Tally
		err     error
		want    string
	}{
		{live, 1, rotation.Tally{Failed: 1}, nil, "<nil>"},
		{live, 1, rotation.Tally{Failed: 1, Retry: true}, nil, "tried again"},
		{live, objectAttempts, rotation.Tally{Failed: 1, Retry: true}, nil, "<nil>"},
		{live, objectAttempts, rotation.Tally{}, errors.New("no quorum"), "no quorum"},
		{live, 1, rotation.Tally{}, ErrObsolete, "JobCancel"},
		{expired, 4, rotation.Tally{}, expired.Err(), "timed out after 4s"},
	} {
		job := &river.Job[Job]{JobRow: &rivertype.JobRow{Attempt: c.attempt, Errors: history[:c.attempt-1]}, Args: Job{Timeout: time.Second}}
		if got := fmt.Sprint(new(worker).outcome(c.ctx, job, c.tally, c.err)); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
