package taetest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/taetest"
)

func TestBatchTellsItsTimeoutFromAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		checks          client.Checks
		decrypt, outage bool
	}{
		"encrypt":     {checks: client.ChecksAuto},
		"full checks": {checks: client.ChecksFull},
		"decrypt":     {checks: client.ChecksFull, decrypt: true},
		"outage":      {checks: client.ChecksFull, outage: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			const latency = time.Millisecond
			cluster := taetest.NewCluster(t, 4, 2)
			cluster.Network.SetFaults(netsim.Faults{Latency: latency})
			k := cluster.Client("app", client.WithEncryptionChecks(c.checks)).Keyset("default")
			object, err := k.Encrypt(t.Context(), nil, nil)
			must.Succeed(t, err)

			run := k.EncryptBatch
			if c.decrypt {
				run = k.DecryptBatch
			}
			limit := 3 * latency // enough for the first requests
			if c.outage {
				time.AfterFunc(limit, func() { cluster.Network.SetFaults(netsim.Faults{LoseRequest: 1}) })
				limit = 2 * time.Second
			}
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			results, err := run(ctx, slices.Repeat([]client.Item{{Data: object}}, 5000))
			must.Succeed(t, err)

			if results[len(results)-1].Err == nil {
				t.Fatalf("%s: the batch ended in time", name)
			}
			for _, r := range results {
				if r.Err == nil {
					continue
				}
				_, isQuorum := r.Err.(*client.QuorumError)
				matches := isQuorum && errors.Is(r.Err, client.ErrQuorum) && errors.Is(r.Err, context.DeadlineExceeded) && client.Retryable(r.Err)
				if blamesBatch := strings.Contains(r.Err.Error(), "ran out of time"); !matches || blamesBatch == c.outage {
					t.Fatalf("%s: got %T: %[2]v", name, r.Err)
				}
			}
		})
	}
}

func TestRewrapSaysThatItRanOutOfTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const latency = time.Millisecond
		cluster := taetest.NewCluster(t, 3, 2)
		k := cluster.Client("app").Keyset("default")
		object, err := k.Encrypt(t.Context(), nil, nil)
		must.Succeed(t, err)
		cluster.Rotate("default")
		cluster.Network.SetFaults(netsim.Faults{Latency: latency})

		ctx, cancel := context.WithTimeout(t.Context(), 7*latency)
		defer cancel()
		_, err = k.Rewrap(ctx, slices.Repeat([][]byte{object}, 20_000))
		if !errors.Is(err, client.ErrQuorum) || !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "ran out of time") {
			t.Errorf("got %v, want the timeout of a batch", err)
		}
	})
}
