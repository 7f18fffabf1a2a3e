//go:build system

package badnodes

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/taetest"
)

var errStorage = errors.New("the storage has failed")

// A readOnce fails when its body is read for the second time.
type readOnce struct {
	*bytes.Reader
	readings int
}

func (r *readOnce) Seek(offset int64, whence int) (int64, error) {
	if whence == io.SeekStart && offset > 0 {
		r.readings++
	}
	if r.readings > 1 {
		return 0, errStorage
	}
	return r.Reader.Seek(offset, whence)
}

// A recrypt object fails to verify, and its storage then fails too. That says nothing about the nodes.
func TestFailedReadingBlamesNoNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 4, 2, taetest.WithModes("sealed", "recrypt"))
		var alarms atomic.Int64
		hook := client.WithHook(client.Hook{OnDispute: func(client.Dispute) { alarms.Add(1) }})
		k := c.Client(clientName, hook, client.WithLogger(slog.New(slog.DiscardHandler))).Keyset(keysetName)
		object := rotatetest.EncryptPipe(t, k, "recrypt", []byte("secret"), nil)

		_, err := k.DecryptReader(t.Context(), &readOnce{Reader: bytes.NewReader(object)}, []byte("other data"))
		time.Sleep(time.Minute)
		if !errors.Is(err, errStorage) || alarms.Load() != 0 {
			t.Errorf("got %v and %d alarms, want the storage's error and none", err, alarms.Load())
		}
	})
}
