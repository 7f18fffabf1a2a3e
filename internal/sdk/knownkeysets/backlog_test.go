package knownkeysets

import (
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/protocol"
)

// largeStore returns a store that has just written a file of 1,001 records, all 2 of the members 123.
func largeStore(t *testing.T) (s *Store, file string) {
	file = configFile(t)
	earlier := contents{baseOf(keys("1234")), map[string]record{}}
	for i := range 1000 {
		earlier.records[fmt.Sprint("earlier-", i)] = recordOf(cert("", 1, 1, 2, "123"))
	}
	check(t, os.WriteFile(File(file), earlier.encode(), 0o600))

	s = must(Open(file, keys("1234")))
	s.AllowBacklog(func(err error) { t.Error(err) })
	t.Cleanup(s.EndBacklog)
	check(t, s.Remember(cert("first", 1, 1, 2, "123")))
	if !isOnDisk(file, cert("first", 1, 1, 2, "123")) {
		t.Fatal("the first record of a process has waited")
	}
	return s, file
}

// isOnDisk reports whether the record of c would outlast a crash.
func isOnDisk(file string, c *protocol.Certificate) bool {
	r, known := must(parse(must(os.ReadFile(File(file))))).records[c.Name]
	return known && r.describes(c)
}

func TestLargeFileIsWrittenInIntervals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, file := largeStore(t)
		before := must(os.Stat(File(file)))
		for i := range 500 {
			check(t, s.Remember(cert(fmt.Sprint("tenant-", i), 2, 1, 2, "123")))
		}
		check(t, s.Remember(cert("earlier-7", 1, 1, 2, "123")))
		s.handled.Delete("tenant-7") // as for a concurrent call
		check(t, s.Remember(cert("tenant-7", 2, 1, 2, "123")))
		if !os.SameFile(before, must(os.Stat(File(file)))) {
			t.Fatal("the file was written before the interval had passed")
		}
		if !s.Has("tenant-7") || s.Admit(cert("tenant-7", 3, 1, 2, "123"), false) == nil {
			t.Error("a record that waits does not bind its own process")
		}

		time.Sleep(1001 * intervalPerRecord)
		synctest.Wait()
		if got := len(must(parse(must(os.ReadFile(File(file))))).records); got != 1501 {
			t.Errorf("got %d records after the interval, want 1501", got)
		}

		last, late := cert("last", 2, 1, 2, "123"), cert("late", 2, 1, 2, "123")
		check(t, s.Remember(last))
		s.EndBacklog()
		if !isOnDisk(file, last) {
			t.Error("the end of the backlog has not written it")
		}
		if check(t, s.Remember(late)); !isOnDisk(file, late) {
			t.Error("a record waits after the end of the backlog")
		}
	})
}

func TestRecordsAgainstFormerNodesNeverWait(t *testing.T) {
	for name, c := range map[string]*protocol.Certificate{
		"a member was evicted":                   cert("earlier-7", 1, 2, 2, "124"),
		"the threshold has risen":                cert("earlier-7", 1, 2, 3, "123"),
		"the shares were refreshed":              cert("earlier-7", 1, 2, 2, "123"),
		"a keyset that waits has changed":        cert("waiting", 2, 2, 2, "123"),
		"the first keyset with these members":    cert("new", 2, 1, 2, "124"),
		"the first keyset with such a threshold": cert("new", 2, 1, 3, "123"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, file := largeStore(t)
				waiting := cert("waiting", 2, 1, 2, "123")
				if check(t, s.Remember(waiting)); isOnDisk(file, waiting) {
					t.Fatal("control: no record waits")
				}

				if check(t, s.Remember(c)); !isOnDisk(file, c) {
					t.Error("a crash would lose the record")
				}
				if !must(Open(file, keys("1234"))).Has("waiting") {
					t.Error("the write has left out the backlog")
				}
			})
		})
	}
}

func TestDiscardedRecordsLetNoOtherWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, file := largeStore(t)
		s.Discard(func([][32]byte) bool { return true })
		c := cert("new", 2, 1, 2, "123")
		if check(t, s.Remember(c)); !isOnDisk(file, c) {
			t.Error("a crash would lose the record")
		}
	})
}

func TestBacklogDoesNotOutlastItsNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, file := largeStore(t)
		check(t, s.Remember(cert("waiting", 2, 1, 2, "123")))
		s.SetNodes(keys("456"))
		check(t, s.Remember(cert("new", 2, 1, 2, "456")))
		if s.Has("waiting") || must(Open(file, keys("456"))).Has("waiting") {
			t.Error("a record of the former nodes applies to the new ones")
		}
	})
}

func TestBacklogKeepsRecordsOfOtherProcesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, file := largeStore(t)
		newer := cert("shared", 2, 2, 3, "123")
		check(t, s.Remember(cert("shared", 2, 1, 2, "123")))
		check(t, must(Open(file, keys("1234"))).Remember(newer))
		if s.EndBacklog(); !isOnDisk(file, newer) {
			t.Error("the backlog has undone a newer record")
		}
	})
}

func TestWaitingRecordCanBeRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, file := largeStore(t)
		check(t, s.Remember(cert("orders", 2, 1, 2, "123")))
		next := cert("orders", 3, 1, 2, "123")
		if got, err := s.Renew("orders", []Claim{{keys("1")[0], next}, {keys("2")[0], next}}); got != next || err != nil || !isOnDisk(file, next) {
			t.Errorf("got %v and %v, want the new keyset on disk", got, err)
		}
	})
}

func TestFailedBacklogIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, file := largeStore(t)
		failures := 0
		s.AllowBacklog(func(error) { failures++ })
		check(t, s.Remember(cert("waiting", 2, 1, 2, "123")))
		check(t, os.Remove(file)) // without its lock, nothing is written
		if s.EndBacklog(); failures != 1 {
			t.Errorf("got %d reports, want 1", failures)
		}
	})
}
