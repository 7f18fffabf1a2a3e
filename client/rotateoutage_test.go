package client_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/protocol"
)

func TestRotateWaitsOnceForHungNode(t *testing.T) {
	for _, c := range []struct {
		options client.RotateOptions
		want    error
		limit   time.Duration
	}{
		{client.RotateOptions{}, client.ErrFewAnswers, 4 * time.Second},
		{client.RotateOptions{Reencrypt: &client.Reencryption{}}, client.ErrQuorum, 65 * time.Second}, // one timeout
	} {
		synctest.Test(t, func(t *testing.T) {
			const objects = 2000
			d, released := newDirect(t, protocol.SuiteTAE1, 3, 2), make(chan struct{})
			defer close(released)
			object := encryptRing(t, d.client(), "layered", nil, nil) // each copy takes a request of its own
			d.next()
			s := sharedStore{copiesOf(object, objects), 4, func() {}}
			d.set(func() {
				d.lieOf = func(node int, _, answer []byte) []byte {
					if node == 3 {
						<-released
					}
					return answer
				}
			})
			begun := time.Now()
			list, err := rotateAll(t, d.client(), s, c.options)
			if took := time.Since(begun); !errors.Is(err, c.want) || took > c.limit || len(list) == objects {
				t.Errorf("%d results after %v: %v; want %v", len(list), took, err, c.want)
			}
		})
	}
}

func TestPinnedRotationsShareOneLookup(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	k := d.client()
	ctx, _ := inner.WithPin(t.Context())
	for range 2 {
		for _, err := range k.Rotate(ctx, new(client.MemoryStore), client.RotateOptions{}) {
			t.Fatal(err)
		}
		d.set(func() { d.down[1], d.down[2] = true, true }) // a second lookup would fail
	}
}

// A rotation that can do without the node continues, and compares it again once it is back.
func TestRotateDirectoryPastHungNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const objects = 20
		d, dir, released := newDirect(t, protocol.SuiteTAE1, 3, 2), t.TempDir(), make(chan struct{})
		object := encryptRing(t, d.client(), "layered", nil, nil)
		d.next()
		for i := range objects {
			write(t, object, dir, strconv.Itoa(i))
		}
		d.set(func() {
			d.lieOf = func(node int, _, answer []byte) []byte {
				if node == 3 {
					<-released
				}
				return answer
			}
		})
		begun, moved, unchecked := time.Now(), 0, 0
		for x, err := range d.client().Rotate(t.Context(), client.NewDirectory(dir), client.RotateOptions{Rate: objects, MinResponses: 2}) {
			if err != nil || x.Err != nil {
				t.Errorf("%+v, %v", x, err)
			}
			if moved++; moved == 1 { // the first window, of half a second, has its tokens
				close(released)
				synctest.Wait()
			}
			if x.Unchecked {
				unchecked++
			}
		}
		if took := time.Since(begun); moved != objects || unchecked != objects/2 || took > 5*time.Second {
			t.Errorf("%d moved and %d unchecked after %v", moved, unchecked, took)
		}
	})
}

func TestTokensAwaitSlowNodeUntilTheTimeout(t *testing.T) {
	for name, c := range map[string]struct {
		stall        time.Duration
		minResponses int
		want         error
		limit        time.Duration
	}{
		"slow":                 {stall: 20 * time.Second, limit: 21 * time.Second},
		"hung":                 {stall: time.Hour, want: client.ErrFewAnswers, limit: 60 * time.Second},
		"hung, but not needed": {stall: time.Hour, minResponses: 2, limit: 4 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDirect(t, protocol.SuiteTAE1, 3, 2)
			object := encryptRing(t, d.client(), "layered", nil, nil)
			d.next()
			stall, release := context.WithTimeout(t.Context(), c.stall)
			defer release()
			d.set(func() {
				d.lieOf = func(node int, _, answer []byte) []byte {
					if node == 3 {
						<-stall.Done()
					}
					return answer
				}
			})

			begun := time.Now()
			o := client.RotateOptions{MinResponses: c.minResponses, Tokens: func(string, []byte) error { return nil }}
			list, _ := rotateAll(t, d.client(), copiesOf(object, 3), o)
			if took := time.Since(begun); len(list) == 0 || !errors.Is(list[0].Err, c.want) || took > c.limit {
				t.Errorf("%s: got %+v after %v, want %v within %v", name, list, took, c.want, c.limit)
			}
		})
	}
}
