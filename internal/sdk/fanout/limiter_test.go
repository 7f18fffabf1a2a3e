package fanout

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Five calls of a second, two at a time, take three rounds.
func TestErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want, begun := []error{nil, errors.New("second"), nil, nil, errors.New("last")}, time.Now()
		got := Errors(len(want), 2, func(i int) error {
			time.Sleep(time.Second)
			return want[i]
		})
		if took := time.Since(begun); !slices.Equal(got, want) || took != 3*time.Second {
			t.Errorf("got %v after %v, want %v after 3s", got, took, want)
		}
	})
}
