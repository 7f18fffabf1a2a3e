package jobs

import (
	"maps"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/protocol"
)

func TestLaneBoundsWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, release, started, refused := newLane(), make(chan struct{}), 0, map[int]bool{}
		for i, client := range []byte{1, 1, 2, 3, 4, 5} {
			go func() {
				if _, err := l.run(t.Context(), protocol.ClientKey{client}, func() ([]byte, error) { started++; <-release; return nil, nil }); err != nil {
					refused[i] = true
				}
			}()
			synctest.Wait()
		}
		if started != 1 || !maps.Equal(refused, map[int]bool{1: true, 5: true}) {
			t.Errorf("%d running, refused %v", started, refused)
		}
		close(release)
		if synctest.Wait(); started != laneClients || len(l.clients) != 0 {
			t.Errorf("%d ran, %d remain", started, len(l.clients))
		}
	})
}
