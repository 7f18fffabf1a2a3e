package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/base/vaultapi"
	"github.com/tae/tae/internal/sdk/quorum"
)

func TestHungNodeDelaysNoRefusalOfForeignValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("orders")
		s.Create("other")
		a := newAgent(t, s.Cluster, Config{})
		own, foreign := s.value(a, "orders"), s.value(a, "other")
		s.Network.Slow(4, time.Hour)
		for range 8 { // so that the client has given up on that node
			s.expect(a, 200, "POST", "transit/decrypt/orders", own)
		}

		begun := time.Now() // simulated
		s.expectItemWords(a, "decrypt/orders", own, foreign, vaultapi.NotAuthentic)
		if took := time.Since(begun); took >= quorum.Grace/2 {
			t.Errorf("took %v", took)
		}
	})
}
