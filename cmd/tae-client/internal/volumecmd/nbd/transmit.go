package nbd

import (
	"cmp"
	"fmt"
	"io"
	"sync"
)

// headroom precedes a piece, so that a reply's header and data leave in one write.
const headroom = 64

type buffer [headroom + pieceSize]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

func (b *buffer) piece(r *request) []byte { return b[headroom:][:r.pieceLength()] }

// transmit serves requests until the connection ends. The workers take turns to receive a
// request, and each executes its own, so a slow one does not hold up the next.
func (c *connection) transmit() error {
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			buf := buffers.Get().(*buffer)
			defer buffers.Put(buf)
			for r, ok := c.next(buf); ok; r, ok = c.next(buf) {
				c.execute(&r, buf)
			}
		})
	}
	group.Wait()
	return cmp.Or(c.writeErr, c.readErr)
}

func (c *connection) next(buf *buffer) (r request, ok bool) {
	c.reading.Lock()
	defer c.reading.Unlock()
	if c.readErr == nil {
		r, c.readErr = c.receive(buf)
	}
	return r, c.readErr == nil
}

func (c *connection) receive(buf *buffer) (request, error) {
	if _, err := io.ReadFull(c.in, buf[:requestSize]); err != nil {
		return request{}, err
	}
	r, err := parseRequest(buf[:requestSize])
	if err != nil || r.command == cmdDisconnect {
		return r, cmp.Or(err, io.EOF)
	}
	if c.validate(&r); r.command == cmdWrite {
		err = c.receivePayload(&r, buf)
	}
	return r, err
}

// receivePayload writes all pieces but the last, which it leaves in buf. It consumes the
// payload of a failed request too, which would otherwise be taken for requests.
func (c *connection) receivePayload(r *request, buf *buffer) error {
	for {
		if _, err := io.ReadFull(c.in, buf.piece(r)); err != nil {
			return fmt.Errorf("incomplete write request: %v", err)
		}
		if r.pieceLength() == r.length {
			return nil
		}
		c.writePiece(r, buf)
	}
}

func (c *connection) writePiece(r *request, buf *buffer) {
	piece := buf.piece(r)
	if r.status == success {
		_, err := c.Device.WriteAt(piece, r.offset)
		c.record(r, err)
	}
	r.advance(len(piece))
}

// readPiece returns nil when the request is done or has failed.
func (c *connection) readPiece(r *request, buf *buffer) []byte {
	if r.status != success || r.length == 0 {
		return nil
	}
	piece := buf.piece(r)
	if n, err := c.Device.ReadAt(piece, r.offset); n < len(piece) {
		c.record(r, cmp.Or(err, io.ErrUnexpectedEOF))
		return nil
	}
	r.advance(len(piece))
	return piece
}

func (c *connection) execute(r *request, buf *buffer) {
	switch {
	case r.command == cmdRead && c.structured:
		c.readStructured(r, buf)
	case r.command == cmdRead:
		c.readSimple(r, buf)
	case r.command == cmdBlockStatus && c.structured:
		c.blockStatus(r, buf)
	default:
		c.change(r, buf)
		if r.status == success && (r.command == cmdFlush || r.flags&cmdFlagFUA != 0) {
			c.record(r, c.Device.Sync())
		}
		c.send(appendSimpleReply(buf[:0], r))
	}
}

func (c *connection) change(r *request, buf *buffer) {
	switch {
	case r.status != success:
	case r.command == cmdWrite:
		c.writePiece(r, buf)
	case r.command == cmdTrim:
		// The protocol would let the data stay, but nbdfuse sends a trim for a punched hole, which must
		// read as zeros. It is served even if it was not offered, as a client that reconnects may not notice.
		c.record(r, c.Device.Zero(r.offset, r.length))
	case r.command == cmdWriteZeroes && r.flags&cmdFlagNoHole == 0:
		c.record(r, c.Device.Zero(r.offset, r.length))
	case r.command == cmdWriteZeroes:
		for r.length > 0 && r.status == success {
			clear(buf.piece(r))
			c.writePiece(r, buf)
		}
	}
}
