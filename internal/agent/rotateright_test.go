package agent

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/rights"
	"github.com/tae/tae/protocol"
)

// countRequests counts the requests of one kind that n1 responds to from now on.
func (s shop) countRequests(op protocol.Op) *atomic.Int64 {
	count := new(atomic.Int64)
	s.Network.Lie(1, func(req, response []byte) []byte {
		if protocol.RequestOp(req) == op {
			count.Add(1)
		}
		return response
	})
	return count
}

func TestRewrapWarnsOfMissingRight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("orders")
		log := new(lockedBuffer)
		a := newAgent(t, s.Cluster, Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
		value := s.value(a, "orders")
		expectWarning := func(body string, want bool) {
			t.Helper()
			code, response := ask(a, "POST", "/v1/transit/rewrap/orders", body)
			if code != 200 || strings.Contains(fmt.Sprint(response["warnings"]), "right rotate") != want {
				t.Errorf("got %d with the warnings %v", code, response["warnings"])
			}
		}
		withoutRotate := config.PolicyRights{Encrypt: true, Decrypt: true}

		grant(s.Cluster, withoutRotate, 1, 2, 3, 4)
		questions := s.countRequests(rights.Op)
		for range 20 {
			expectWarning(value, true)
			expectWarning(batch(value, value), true)
		}
		if questions.Load() > 1 {
			t.Errorf("n1 was asked %d times", questions.Load())
		}

		s.Network.Slow(4, time.Hour)
		time.Sleep(rotateMissingFor)
		expectWarning(value, true)

		// Neither one member that denies the right nor one that hangs causes a warning.
		grant(s.Cluster, config.PolicyRights{Encrypt: true, Rotate: true}, 1, 2)
		time.Sleep(rotateMissingFor)
		expectWarning(value, false)
		if lines := strings.Count(log.String(), "right rotate"); lines != 1 {
			t.Errorf("the log has %d warnings:\n%s", lines, log)
		}

		s.Network.Slow(4, 0)
		grant(s.Cluster, withoutRotate, 1, 2)
		s.Rotate("orders")
		s.expect(a, 403, "POST", "transit/rewrap/orders", value)
	})
}
