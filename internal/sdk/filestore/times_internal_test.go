package filestore

import (
	"testing"
	"time"
)

func TestDirectoryTime(t *testing.T) {
	const now = 1000
	for name, c := range map[string]struct{ former, newestEntry, want int64 }{
		"rotated entries":       {100, 104, 104},
		"older entries":         {100, 50, 104},
		"entry added meanwhile": {100, 990, 990},
		"entry in the future":   {100, 5000, now},
		"changed a moment ago":  {998, 104, now},
	} {
		if got := directoryTime(time.Unix(c.former, 0), time.Unix(c.newestEntry, 0), time.Unix(now, 0)); got.Unix() != c.want {
			t.Errorf("%s: got %d, want %d", name, got.Unix(), c.want)
		}
	}
}
