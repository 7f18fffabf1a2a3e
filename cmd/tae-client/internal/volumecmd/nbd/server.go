// Package nbd serves one block device over the NBD protocol, as specified in
// https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md. It does not
// authenticate clients: the listener must restrict who connects.
package nbd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// Payloads pass through in pieces, so their buffers total at most
// maxConnections * workers * pieceSize = 32 MiB.
const (
	maxConnections = 16
	workers        = 8 // requests in progress on one connection
	pieceSize      = 256 << 10
	maxPayload     = 32 << 20
	maxOption      = 16 << 10

	handshakeTimeout = 30 * time.Second
	drainTimeout     = 5 * time.Second
)

// A Device is what a Server exports. It must be safe for concurrent use. Sync covers all
// writes that have returned, from any goroutine.
type Device interface {
	io.ReaderAt
	io.WriterAt
	Size() int64
	SectorSize() int
	Sync() error
	// Zero makes a range read as zeros.
	Zero(offset, length int64) error
	// Sparse reports whether Zero releases space. Only then are trim and block status offered.
	Sparse() bool
	// Extent returns the positive length of the run that begins at an offset within the device,
	// and whether that run is a hole, which reads as zeros.
	Extent(offset int64) (length int64, hole bool)
}

// A Server exports a device under the default name, which is empty.
type Server struct {
	Device   Device
	ReadOnly bool
	// Warn is told, from any goroutine, of failed requests and connections.
	Warn func(error)
}

// Serve accepts connections until ctx ends or l fails. It closes l, and returns when the
// requests in progress have ended.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	var connections sync.WaitGroup
	defer connections.Wait()
	defer l.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { l.Close() })
	slots := make(chan struct{}, maxConnections)
	for {
		socket, err := l.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		select {
		case slots <- struct{}{}:
			connections.Go(func() {
				s.serveSocket(ctx, socket)
				<-slots
				socket.Close()
			})
		default:
			s.Warn(fmt.Errorf("connection refused: %d are open", maxConnections))
			socket.Close()
		}
	}
}

func (s *Server) serveSocket(ctx context.Context, socket net.Conn) {
	stop := func() { // these fail only on a closed socket
		_ = socket.SetReadDeadline(time.Now())
		_ = socket.SetWriteDeadline(time.Now().Add(drainTimeout))
	}
	defer context.AfterFunc(ctx, stop)()
	if unix, ok := socket.(*net.UnixConn); ok {
		_ = unix.SetWriteBuffer(4 * pieceSize) // for speed only: the default is less than a piece
	}
	c := s.newConnection(socket, socket, stop)
	timeout := time.AfterFunc(handshakeTimeout, stop)
	err := c.negotiate()
	if timeout.Stop(); err == nil {
		err = c.transmit()
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // the addresses of a Unix socket tell the user nothing
	}
	if !errors.Is(err, io.EOF) && ctx.Err() == nil {
		s.Warn(fmt.Errorf("connection closed: %w", err))
	}
}

// The methods of a connection return io.EOF when the client has left in good order.
type connection struct {
	*Server
	structured bool   // replies
	allocation bool   // the client has selected allocationContext
	stop       func() // makes blocked reads and writes return

	reading sync.Mutex
	in      *bufio.Reader
	readErr error

	writing  sync.Mutex
	out      io.Writer
	writeErr error
}

func (s *Server) newConnection(in io.Reader, out io.Writer, stop func()) *connection {
	return &connection{Server: s, in: bufio.NewReaderSize(in, 32<<10), out: out, stop: stop}
}
