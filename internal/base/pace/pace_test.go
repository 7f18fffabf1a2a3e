package pace

import (
	"testing"
	"time"
)

func TestPause(t *testing.T) {
	for items, want := range map[int]time.Duration{0: 0, Few: 0, 200: 500 * time.Millisecond, 2000: 5 * time.Second, 100000: 5 * time.Second} {
		if got := Pause(items); got != want {
			t.Errorf("%d items: %v, want %v", items, got, want)
		}
	}
}
