package client_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

// A liar says "too large", and another node is busy for a moment.
func TestTooLargeLiar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		object := d.outdated()
		begun := time.Now()
		d.lieOf = func(node int, req, answer []byte) []byte {
			s, ok := protocol.Summarize(req)
			if !ok || s.Op != protocol.OpRotate {
				return answer
			}
			if node == 1 {
				return (&protocol.Refusal{Code: protocol.CodeTooLarge}).Append(nil)
			}
			if node == 2 && time.Since(begun) < 200*time.Millisecond {
				return (&protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: 200}).Append(nil)
			}
			return answer
		}
		var s client.MemoryStore
		s.Put("a", object)
		mustRotate(t, d.client(), &s, client.RotateOptions{MinResponses: 2}, "a moved 1>2")
	})
}

// The same liar while a third node is down: the call must fail soon, as it did.
func TestTooLargeBatch(t *testing.T) {
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		synctest.Test(t, func(t *testing.T) {
			d := newDirect(t, suite, 3, 2)
			var requests atomic.Int64
			d.lieOf = func(node int, req, answer []byte) []byte {
				if s, ok := protocol.Summarize(req); !ok || s.Op != protocol.OpEncrypt {
					return answer
				}
				requests.Add(1)
				if node == 1 {
					return (&protocol.Refusal{Code: protocol.CodeTooLarge}).Append(nil)
				}
				return answer
			}
			k := d.client()
			if _, err := k.Info(t.Context()); err != nil {
				t.Fatal(err)
			}
			d.set(func() { d.down = map[int]bool{3: true} })
			begun := time.Now()
			results, err := k.EncryptBatch(t.Context(), make([]client.Item, 256))
			took := time.Since(begun)
			if err == nil {
				err = results[0].Err
			}
			t.Logf("%v: %d requests, %v: %v", suite, requests.Load(), took, err)
			if took > 20*time.Second || requests.Load() > 200 {
				t.Error("too long")
			}
		})
	}
}

// One of the objects is in a closed epoch, and a liar says of it that it is too large. The
// others are decrypted all the same.
func TestTooLargeItem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		items := []client.Item{{Data: d.outdated()}}
		for range 3 {
			object, err := d.client().Encrypt(t.Context(), []byte("m"), nil)
			if err != nil {
				t.Fatal(err)
			}
			items = append(items, client.Item{Data: object})
		}
		d.set(func() {
			for _, e := range d.epochs[0] {
				e.State = protocol.EpochClosed
			}
			d.lieOf = func(node int, req, answer []byte) []byte {
				time.Sleep(time.Duration(node) * time.Millisecond) // so the liar is asked first
				if s, ok := protocol.Summarize(req); ok && s.Op == protocol.OpDecrypt && s.Items == 1 && node == 1 {
					return (&protocol.Refusal{Code: protocol.CodeTooLarge, Certificate: []byte("newer")}).Append(nil) // so it does not count as a failure
				}
				return answer
			}
		})
		for range 10 { // who is asked first is chance
			results, err := d.client().DecryptBatch(t.Context(), items)
			if err != nil || results[0].Err == nil {
				t.Fatal(err, results)
			}
			for _, r := range results[1:] {
				if r.Err != nil || string(r.Data) != "m" {
					t.Fatal(r.Err)
				}
			}
		}
		time.Sleep(time.Second) // for late answers
	})
}

// The release before wrote cursors of version 1, which say nothing of the place.
func TestCursorOfVersion1(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	var s client.MemoryStore
	s.Put("a", d.outdated())
	file := filepath.Join(t.TempDir(), "cursor")
	b, err := json.Marshal(map[string]any{"version": 1, "keyset": d.keyset.String(), "epoch": 2, "after": "f4"})
	if err != nil || os.WriteFile(file, b, 0o600) != nil {
		t.Fatal(err)
	}
	mustRotate(t, d.client(), &s, client.RotateOptions{Cursor: file}, "a moved 1>2")
}
