package config

import (
	"testing"
	"time"
)

func TestCheckOrderApprovals(t *testing.T) {
	for _, c := range []struct {
		count   int
		minWait time.Duration
		valid   bool
	}{{0, 0, true}, {2, time.Hour, true}, {64, time.Hour, true}, {2, 0, false}, {1, time.Hour, false}, {65, time.Hour, false}, {-1, time.Hour, false}} {
		if err := CheckOrderApprovals(c.count, c.minWait); (err == nil) != c.valid {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
