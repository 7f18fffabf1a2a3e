package client_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/margin"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/protocol"
)

// A falseStatus changes the one entry of a node's status.
type falseStatus struct {
	change func(*protocol.KeysetStatus)
	claims int
}

var falseStatuses = map[string]falseStatus{
	"invents a keyset":          {func(k *protocol.KeysetStatus) { k.Name, k.ID = "other", protocol.KeysetID{9} }, 1},
	"invents a damaged keyset":  {func(k *protocol.KeysetStatus) { *k = protocol.KeysetStatus{Name: "other", State: "damaged"} }, 1},
	"invents a disabled keyset": {func(k *protocol.KeysetStatus) { k.Name, k.State = "other", "disabled" }, 1},
	"invents an epoch":          {func(k *protocol.KeysetStatus) { k.Epoch = 9 }, 1},
	"invents an ID":             {func(k *protocol.KeysetStatus) { k.ID[0]++ }, 1},
	"lowers the threshold":      {func(k *protocol.KeysetStatus) { k.N, k.T, k.State = 1, 1, "disabled" }, 1},
	"raises the threshold":      {func(k *protocol.KeysetStatus) { k.T = 4 }, 1},
	"says disabled":             {func(k *protocol.KeysetStatus) { k.State = "disabled" }, 0},
	"says destroyed":            {func(k *protocol.KeysetStatus) { k.State = "destroyed by all members" }, 0},
	"hides the keyset":          {func(k *protocol.KeysetStatus) { *k = protocol.KeysetStatus{} }, 0},
}

// withStatuses returns 2 of 4, whose first nodes change their statuses. The others report theirs
// later than a grace period.
func withStatuses(t *testing.T, liars int, change func(*protocol.KeysetStatus)) *client.Client {
	d := newDirect(t, protocol.SuiteTAE1, 4, 2)
	cert := d.epochs[0][1].Certificate
	d.lieOf = func(node int, req, response []byte) []byte {
		if protocol.RequestOp(req) != protocol.OpStatus {
			return response
		}
		k := protocol.KeysetStatus{ID: cert.Keyset, Name: cert.Name, Suite: cert.Suite, N: 4, T: 2, Epoch: cert.Epoch, Attempt: cert.Attempt, State: "active"}
		if node <= liars {
			change(&k)
		}
		return (&protocol.NodeStatus{Keysets: []protocol.KeysetStatus{k}}).Append(nil)
	}
	d.link = func(ctx context.Context, node int) error {
		if node == 1 {
			return nil
		}
		return travel(ctx, 1500*time.Millisecond)
	}
	return d.open()
}

// This continues the table of TestOneFaultyNodeFailsNoCall.
func TestOneFalseStatusDecidesNothing(t *testing.T) {
	for name, lie := range falseStatuses {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Minute)
			nodes, faults, err := withStatuses(t, 1, lie.change).Check(t.Context())
			if fault, checked := faults["default"]; err != nil || len(faults) != 1 || !checked || fault != nil {
				t.Errorf("n1 %s: got %v, %v", name, faults, err)
			}
			if _, claims := margin.SplitClaims(nodes); len(claims) != lie.claims || len(nodes[0].Keysets) != 1 {
				t.Errorf("n1 %s: got the claims %v of %v, want %d", name, claims, nodes[0].Keysets, lie.claims)
			}
			l, err := inner.Of(withStatuses(t, 1, lie.change)).List(t.Context(), inner.StatusScope{})
			if k := l.Keysets["default"]; err != nil || len(l.Keysets) != 1 || k.Epoch != 1 || k.Disabled {
				t.Errorf("n1 %s: got %+v, %v", name, l, err)
			}
		})
	}
}

// The controls: the same words decide once enough members say them.
func TestEnoughStatusesDecide(t *testing.T) {
	for _, c := range []struct {
		lie              string
		liars            int
		listed, disabled bool
		fault            error
	}{
		{"says disabled", 2, true, false, nil},
		{"says disabled", 3, true, true, nil},
		{"says destroyed", 3, false, false, nil},
		{"hides the keyset", 3, true, false, client.ErrQuorum}, // the fourth has the certificate
	} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Minute)
			cl := withStatuses(t, c.liars, falseStatuses[c.lie].change)
			l, err := inner.Of(cl).List(t.Context(), inner.StatusScope{})
			if k, listed := l.Keysets["default"]; err != nil || listed != c.listed || k.Disabled != c.disabled {
				t.Errorf("%+v: got %+v, %v", c, l, err)
			}
			if _, faults, _ := cl.Check(t.Context()); !errors.Is(faults["default"], c.fault) {
				t.Errorf("%+v: got %v", c, faults)
			}
		})
	}
}

func TestKeysetThatNobodyServesIsListedUnlessDeleted(t *testing.T) {
	for deleted, want := range []int{1, 1, 0} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Minute)
			var asked atomic.Int64
			cl := withStatuses(t, 4, func(k *protocol.KeysetStatus) {
				k.State = "not served"
				if asked.Add(1) <= int64(deleted) {
					k.State = "destroyed here; not yet by others"
				}
			})
			if l, err := inner.Of(cl).List(t.Context(), inner.StatusScope{}); err != nil || len(l.Keysets) != want {
				t.Errorf("deleted by %d: got %+v, %v", deleted, l, err)
			}
		})
	}
}
