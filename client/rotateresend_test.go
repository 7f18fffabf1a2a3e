package client_test

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
)

// refuseRotations makes n3 refuse every rotation, and returns the count of those that n1 gets.
func (d *direct) refuseRotations(refusal protocol.Refusal) *atomic.Int64 {
	sent := new(atomic.Int64)
	d.set(func() {
		d.lie = func(node int, response []byte) []byte {
			if node == 1 {
				sent.Add(1)
			}
			if node == 3 {
				return refusal.Append(nil)
			}
			return response
		}
	})
	return sent
}

// Two nodes respond just before a new epoch begins, and the third just after.
func TestRewrapFollowsNewEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		object := d.outdated()
		k := d.client()
		begun := make(chan struct{})
		var responses atomic.Int64
		d.set(func() {
			d.lie = func(node int, response []byte) []byte {
				if node != 3 && responses.Add(1) == 2 {
					go func() {
						d.next()
						close(begun)
					}()
				}
				return response
			}
			d.link = func(_ context.Context, node int) error {
				if node == 3 {
					time.Sleep(time.Second)
				}
				return nil
			}
		})

		results, err := k.Rewrap(t.Context(), [][]byte{object})
		<-begun
		must.Succeed(t, err)
		must.Succeed(t, results[0].Err)
		if info, err := client.Inspect(bytes.NewReader(results[0].Data)); err != nil || info.Epoch != 3 {
			t.Errorf("got %+v and %v, want an object of epoch 3", info, err)
		}
		time.Sleep(time.Second) // until the last late request
	})
}

func TestRefusalAloneFailsNoRotation(t *testing.T) {
	for _, refusal := range []protocol.Refusal{
		{Code: protocol.CodeEpochRetired},
		{Code: protocol.CodeGeneration},
		{Code: protocol.CodeBusy, RetryAfter: 60_000},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDirect(t, protocol.SuiteTAE1, 3, 2)
			s := copiesOf(d.outdated(), 1)
			sent := d.refuseRotations(refusal)

			list, err := rotateAll(t, d.client(), s, client.RotateOptions{MinResponses: 2})
			if err != nil || len(list) != 1 || list[0].State != client.RotateMoved || sent.Load() != 1 {
				t.Errorf("code %d: got %+v and %v after %d requests, want the object moved by one", refusal.Code, list, err, sent.Load())
			}
		})
	}
}

// Each node serves one request in two minutes, and n3 has served one more recently than the others.
func TestRotateAwaitsRateLimitsOutOfStep(t *testing.T) {
	const period = 2 * time.Minute
	for _, lag := range []time.Duration{11 * time.Second, period / 2, period - time.Second} {
		synctest.Test(t, func(t *testing.T) {
			d := newDirect(t, protocol.SuiteTAE1, 3, 2)
			s := copiesOf(d.outdated(), 1)
			var free [4]atomic.Pointer[time.Time]
			for node, wait := range []time.Duration{1: 0, 2: 0, 3: lag} {
				free[node].Store(new(time.Now().Add(wait)))
			}
			d.set(func() {
				d.lie = func(node int, response []byte) []byte {
					if wait := time.Until(*free[node].Load()); wait > 0 {
						return (&protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: uint32(wait.Milliseconds()) + 1}).Append(nil)
					}
					free[node].Store(new(time.Now().Add(period)))
					return response
				}
			})

			list, err := rotateAll(t, d.client(), s, client.RotateOptions{})
			if err != nil || len(list) != 1 || list[0].State != client.RotateMoved || list[0].Unchecked {
				t.Errorf("a lag of %v: got %+v and %v, want the object moved and checked", lag, list, err)
			}
		})
	}
}

func TestRotateGivesUpOnNodeThatStaysBusy(t *testing.T) {
	for wait, wantSent := range map[time.Duration]int64{time.Minute: 5, time.Hour: 1} {
		synctest.Test(t, func(t *testing.T) {
			d := newDirect(t, protocol.SuiteTAE1, 3, 2)
			s := copiesOf(d.outdated(), 1)
			sent := d.refuseRotations(protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: uint32(wait.Milliseconds())})

			list, err := rotateAll(t, d.client(), s, client.RotateOptions{})
			if err != nil || len(list) != 1 || !errors.Is(list[0].Err, client.ErrFewAnswers) || sent.Load() != wantSent {
				t.Errorf("a wait of %v: got %+v and %v after %d requests, want ErrFewAnswers after %d", wait, list, err, sent.Load(), wantSent)
			}
		})
	}
}
