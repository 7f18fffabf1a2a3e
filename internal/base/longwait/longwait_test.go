package longwait

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyLongWaitsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := make(chan string, 10)
		wait := func(what string, count int, d time.Duration) {
			for range count {
				defer For(what)()
			}
			time.Sleep(d)
		}
		wait("a library", 1, time.Hour)
		ReportTo(func(text string) { reports <- text })
		defer destination.Store(nil)
		wait("a quick disk", 1, patience-time.Second)
		wait("a mount", 3, time.Hour)
		wait("a database", 1, time.Hour)
		if len(reports) != 2 {
			t.Fatalf("got %d reports, want 2", len(reports))
		}
		for _, want := range []string{"still waiting for a mount", "still waiting for a database"} {
			if got := <-reports; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}
