package client_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/rotation/epochpin"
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
	ctx, _ := epochpin.With(t.Context())
	for range 2 {
		for _, err := range k.Rotate(ctx, new(client.MemoryStore), client.RotateOptions{}) {
			t.Fatal(err)
		}
		d.set(func() { d.down[1], d.down[2] = true, true }) // a second lookup would fail
	}
}
