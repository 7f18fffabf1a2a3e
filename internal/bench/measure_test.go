package bench

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestLatencyCoversAllCallers(t *testing.T) {
	const fast, slow = time.Millisecond, 7 * time.Millisecond
	for _, workers := range []int{1, 8} {
		synctest.Test(t, func(t *testing.T) {
			var calls atomic.Int64
			l := &load{items: 16, workers: workers, call: func(context.Context) error {
				if calls.Add(1)%50 == 0 {
					time.Sleep(slow)
				} else {
					time.Sleep(fast)
				}
				return nil
			}}
			c := new(cluster)
			s, err := c.measure(t.Context(), l, time.Second)
			if err != nil {
				t.Fatal(err)
			}
			if want := float64(16 * calls.Load()); s.items != want {
				t.Errorf("%d callers: got %v items, want %v", workers, s.items, want)
			}

			report := summarise(c, []*load{l}, [][]sample{{s}})
			encoded, err := json.Marshal(report.Rows[0])
			if err != nil {
				t.Fatal(err)
			}
			var row struct {
				P50 Stat `json:"p50_us"`
				P99 Stat `json:"p99_us"`
			}
			if err := json.Unmarshal(encoded, &row); err != nil {
				t.Fatal(err)
			}
			if !nearly(row.P50.Median, micros(fast)) || !nearly(row.P99.Median, micros(slow)) {
				t.Errorf("%d callers: got %s, want a median of %v and a 99th percentile of %v", workers, encoded, fast, slow)
			}

			var table strings.Builder
			if err := report.print(&table); err != nil {
				t.Fatal(err)
			}
			want := " " + number(row.P50.Median) + " " + number(row.P99.Median)
			if got := strings.Join(strings.Fields(table.String()), " "); !strings.HasSuffix(got, want) {
				t.Errorf("%d callers: got the table %q, want it to end with %q", workers, got, want)
			}
		})
	}
}
