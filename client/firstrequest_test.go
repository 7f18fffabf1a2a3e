package client_test

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/inner"
)

func TestFirstRequestLeavesTimeToCaller(t *testing.T) {
	withSpotStage(t, 3, 2, func(t *testing.T, s *spotStage) {
		s.link = func(ctx context.Context, node int) error {
			if node == 3 {
				return travel(ctx, time.Hour)
			}
			return travel(ctx, time.Millisecond)
		}
		k := s.open().Keyset("default")
		if _, err := k.Info(t.Context()); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Millisecond)
		defer cancel()
		if _, err := k.Encrypt(ctx, nil, nil); err != nil || ctx.Err() != nil {
			t.Errorf("got %v and %v, want an object before the deadline", err, ctx.Err())
		}
	})
}

func TestFirstRequest(t *testing.T) {
	for name, test := range map[string]struct {
		n      int
		spare  time.Duration // the round trip to the last node
		faulty bool
		took   time.Duration
		result inner.CheckResult
		fails  bool
	}{
		"adds no round trip": {n: 3, spare: trip, took: trip, result: inner.CheckAgreed},
		"a slow spare":       {n: 3, spare: 2 * trip, took: 2 * trip, result: inner.CheckAgreed},
		"a hung spare":       {n: 3, spare: time.Hour, took: trip + 50*time.Millisecond, result: inner.CheckIncomplete},
		"a slow witness":     {n: 4, spare: 2 * time.Second, faulty: true, took: 2 * time.Second, result: inner.CheckDisputed},
		"a dispute":          {n: 3, spare: trip, faulty: true, took: trip, result: inner.CheckDisputed, fails: true},
		"an outvoted node":   {n: 4, spare: trip, faulty: true, took: trip, result: inner.CheckDisputed},
	} {
		t.Run(name, func(t *testing.T) {
			withSpotStage(t, test.n, 2, func(t *testing.T, s *spotStage) {
				s.link = func(ctx context.Context, node int) error {
					if node == test.n {
						return travel(ctx, test.spare)
					}
					return travel(ctx, trip)
				}
				if test.faulty {
					s.setFaulty(spoilLast) // a key that the last node holds too
				}
				c := s.open(silent)
				if _, err := c.Keyset("default").Info(t.Context()); err != nil {
					t.Fatal(err)
				}
				begun := time.Now()
				objects, err := writeBatches(t, c.Keyset("default"), 1)
				if took := time.Since(begun); took != test.took {
					t.Errorf("got a result after %v, want it after %v", took, test.took)
				}
				closing := c.Close()
				compared := test.result != inner.CheckIncomplete
				if closing != nil || compared && time.Since(begun) != test.took {
					t.Errorf("Close: got %v after %v, want no error, and no wait after a comparison", closing, time.Since(begun))
				}
				if test.fails != errors.Is(err, client.ErrDispute) || test.fails == (len(objects) == 1) || s.lost(t, objects) != 0 {
					t.Errorf("got %d objects and %v, want a good object or, if %v, a dispute", len(objects), err, test.fails)
				}
				wantResults(t, c, map[inner.CheckResult]uint64{test.result: 1})
			})
		})
	}
}

// withSpareAt puts node 3 of a 2-of-3 keyset at a distance that a test can change.
func withSpareAt(t *testing.T, spare time.Duration, test func(t *testing.T, s *spotStage, distance *atomic.Int64)) {
	withSpotStage(t, 3, 2, func(t *testing.T, s *spotStage) {
		var distance atomic.Int64
		distance.Store(int64(spare))
		s.link = func(ctx context.Context, node int) error {
			if node == 3 {
				return travel(ctx, time.Duration(distance.Load()))
			}
			return travel(ctx, time.Millisecond)
		}
		test(t, s, &distance)
	})
}

func writeStream(ctx context.Context, k *client.Keyset) ([]byte, error) {
	var object bytes.Buffer
	w := k.EncryptWriter(ctx, &object, nil)
	defer w.Abort()
	if _, err := w.Write([]byte("backup")); err != nil {
		return object.Bytes(), err
	}
	err := w.Close()
	return object.Bytes(), err
}

// spoilLast changes the tag of node 1's last key, which at 2 of 3 only node 3 also holds.
func spoilLast(answer []byte, _ int, _ bool) []byte {
	answer[len(answer)-1] ^= 1
	return answer
}

// No stream writes a byte before the first one was compared, even after a message has gone ahead.
func TestFirstStreamAwaitsDistantSpare(t *testing.T) {
	withSpareAt(t, 900*time.Millisecond, func(t *testing.T, s *spotStage, _ *atomic.Int64) {
		k := s.open(silent).Keyset("default")
		writeBatches(t, k, 1)
		s.setFaulty(spoilLast)
		var streams sync.WaitGroup
		for range 4 {
			streams.Go(func() {
				if written, err := writeStream(t.Context(), k); !errors.Is(err, client.ErrDispute) || len(written) > 0 {
					t.Errorf("got %d bytes and %v, want none and a dispute", len(written), err)
				}
			})
		}
		streams.Wait()
	})
}

// The checks after the first one need the distant member too, but no caller waits for them.
func TestLaterChecksDelayNoCaller(t *testing.T) {
	const spare = 400 * time.Millisecond
	withSpareAt(t, spare, func(t *testing.T, s *spotStage, _ *atomic.Int64) {
		c := s.open(silent)
		for i := range 1600 {
			begun := time.Now()
			_, err := writeBatches(t, c.Keyset("default"), 1)
			if took := time.Since(begun); err != nil || took > spare/2 {
				t.Fatalf("write %d: got %v after %v, want an object without a wait for the spare", i, err, took)
			}
			if i < 400 { // time ends these windows, and the number of requests the next
				time.Sleep(100 * time.Millisecond)
			}
		}
		if results := inner.Of(c).Checks().Results; results[inner.CheckAgreed] < 2 {
			t.Errorf("got the checks %v, want several that agreed", results)
		}
	})
}

func TestProcessWaitsOnceForSilentMember(t *testing.T) {
	for name, write := range map[string]func(*testing.T, *client.Keyset){
		"a message": func(t *testing.T, k *client.Keyset) { writeBatches(t, k, 1) },
		"a message and streams": func(t *testing.T, k *client.Keyset) {
			writeBatches(t, k, 1)
			for range 3 {
				if _, err := writeStream(t.Context(), k); err != nil {
					t.Error(err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSpareAt(t, time.Hour, func(t *testing.T, s *spotStage, _ *atomic.Int64) {
				c := s.open()
				begun := time.Now()
				write(t, c.Keyset("default"))
				if err, took := c.Close(), time.Since(begun); err != nil || took < time.Second || took > 1200*time.Millisecond {
					t.Errorf("got %v after %v, want no error after one second", err, took)
				}
			})
		})
	}
}

// A member that missed the first stream's check gets its full time again from later checks.
func TestSilentMemberIsNotGivenUp(t *testing.T) {
	withSpareAt(t, time.Hour, func(t *testing.T, s *spotStage, distance *atomic.Int64) {
		s.setFaulty(spoilLast)
		c := s.open(silent)
		if _, err := writeStream(t.Context(), c.Keyset("default")); err != nil {
			t.Fatal(err)
		}
		distance.Store(int64(500 * time.Millisecond))
		endWindow()
		wantResults(t, c, map[inner.CheckResult]uint64{inner.CheckDisputed: 1})
	})
}

func TestIncompleteFirstRequestEntersWindow(t *testing.T) {
	for _, faulty := range []bool{false, true} {
		withSpareAt(t, 300*time.Millisecond, func(t *testing.T, s *spotStage, _ *atomic.Int64) {
			want := inner.CheckAgreed
			if faulty {
				want = inner.CheckDisputed
				s.setFaulty(spoilLast)
			}
			c := s.open(silent)
			if _, err := writeBatches(t, c.Keyset("default"), 1); err != nil {
				t.Fatal(err)
			}
			if err := c.Close(); errors.Is(err, client.ErrDispute) != faulty {
				t.Errorf("Close: got %v, want a dispute only if a node is faulty (%v)", err, faulty)
			}
			wantResults(t, c, map[inner.CheckResult]uint64{want: 1})
		})
	}
}

// With only t nodes up, the first request is not repeated to the same nodes.
func TestUncomparedFirstRequestCountsOnce(t *testing.T) {
	withSpotStage(t, 3, 2, func(t *testing.T, s *spotStage) {
		s.down[3] = true
		c := s.open()
		writeBatches(t, c.Keyset("default"), 1)
		if err := c.Close(); err != nil || s.details.Load() != 2 {
			t.Errorf("got %v and %d detailed requests, want one at each of two nodes", err, s.details.Load())
		}
		wantResults(t, c, map[inner.CheckResult]uint64{inner.CheckIncomplete: 1})
	})
}
