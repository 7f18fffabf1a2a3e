package jobs

import (
	"testing"
	"testing/synctest"

	"github.com/tae/tae/internal/compute/wire"
	"github.com/tae/tae/protocol"
)

func TestJobOfDisconnectedClientYields(t *testing.T) {
	for name, next := range map[string]protocol.ClientKey{"same client": {1}, "other client": {2}} {
		synctest.Test(t, func(t *testing.T) {
			var s slot
			free := func() error { return nil }
			first := &job{id: wire.JobID{1}, owner: protocol.ClientKey{1}}
			second := &job{id: wire.JobID{2}, owner: next}
			connection, reconnection := make(chan struct{}), make(chan struct{})
			if err := s.take(first, connection, free); err != nil {
				t.Fatal(err)
			}

			close(connection)
			if _, err := s.find(first.owner, first.id); err != nil {
				t.Errorf("%s: while nobody waits: got %v, want the job to go on", name, err)
			}
			s.attach(first, reconnection)
			if err := s.take(second, nil, free); err != errSlotTaken {
				t.Errorf("%s: after a reconnection: got %v, want %v", name, err, errSlotTaken)
			}

			close(reconnection)
			if err := s.take(second, nil, free); err != nil || !first.ended.Load() {
				t.Errorf("%s: without a connection: got %v, want the slot", name, err)
			}
		})
	}
}
