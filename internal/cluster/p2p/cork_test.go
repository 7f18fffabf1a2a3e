package p2p

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"
)

type writeCounter struct {
	net.Conn
	writes atomic.Int32
}

func (c *writeCounter) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// securePair returns the two ends of a TLS connection, and the socket below the first.
func securePair(t *testing.T) (near, far net.Conn, socket *writeCounter) {
	key, _, err := crypto.GenerateEd25519Key(rand.NewChaCha8([32]byte{}))
	if err != nil {
		t.Fatal(err)
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	transport, err := newTLSTransport(key, id)
	if err != nil {
		t.Fatal(err)
	}
	a, b := net.Pipe()
	t.Cleanup(func() { _ = a.Close() })
	socket = &writeCounter{Conn: a}
	var both errgroup.Group
	both.Go(func() (err error) {
		near, err = transport.SecureOutbound(t.Context(), socket, id)
		return err
	})
	both.Go(func() (err error) {
		far, err = transport.SecureInbound(t.Context(), b, id)
		return err
	})
	if err := both.Wait(); err != nil {
		t.Fatal(err)
	}
	return near, far, socket
}

func TestFrameTakesOneWrite(t *testing.T) {
	near, far, socket := securePair(t)
	random := rand.NewChaCha8([32]byte{1})
	for _, size := range []int{1, maxRecord, maxRecord + 1, 2 * maxRecord, 4*maxRecord + 12, 1} {
		sent, received := make([]byte, size), make([]byte, size)
		_, _ = random.Read(sent)
		var reader errgroup.Group
		reader.Go(func() error {
			_, err := io.ReadFull(far, received)
			return err
		})
		socket.writes.Store(0)
		n, err := near.Write(sent)
		if err := errors.Join(err, reader.Wait()); err != nil || n != size || !bytes.Equal(received, sent) {
			t.Fatalf("wrote %d of %d bytes, or others arrived: %v", n, size, err)
		}
		if writes := socket.writes.Load(); writes != 1 {
			t.Errorf("%d bytes took %d writes", size, writes)
		}
	}
}

func TestLongWriteReportsSocketError(t *testing.T) {
	near, _, socket := securePair(t)
	_ = socket.Close()
	if n, err := near.Write(make([]byte, 3*maxRecord)); n != 0 || !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("wrote %d bytes: %v", n, err)
	}
}
