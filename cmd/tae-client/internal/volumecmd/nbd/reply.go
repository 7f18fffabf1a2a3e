package nbd

import "errors"

// send reports whether the connection is still usable.
func (c *connection) send(b []byte) bool {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.sendLocked(b)
}

func (c *connection) sendLocked(b []byte) bool {
	if c.writeErr == nil {
		if _, c.writeErr = c.out.Write(b); c.writeErr != nil {
			c.stop()
		}
	}
	return c.writeErr == nil
}

func appendSimpleReply(b []byte, r *request) []byte {
	return be.AppendUint64(be.AppendUint32(be.AppendUint32(b, simpleReplyMagic), uint32(r.status)), r.cookie)
}

func appendChunk(b []byte, r *request, kind uint16, length int) []byte {
	var flags uint16
	if r.length == 0 || r.status != success {
		flags = chunkFlagDone
	}
	b = be.AppendUint16(be.AppendUint16(be.AppendUint32(b, structuredReplyMagic), flags), kind)
	return be.AppendUint32(be.AppendUint64(b, r.cookie), uint32(length))
}

func appendErrorChunk(b []byte, r *request) []byte {
	b = appendChunk(b, r, chunkError, 6)
	b = be.AppendUint32(b, uint32(r.status))
	return be.AppendUint16(b, 0) // the length of a message
}

// join returns header followed by the piece that is in the buffer.
func (b *buffer) join(header, piece []byte) []byte {
	start := headroom - len(header)
	copy(b[start:], header)
	return b[start : headroom+len(piece)]
}

func (c *connection) readStructured(r *request, buf *buffer) {
	for more := true; more; {
		offset := r.offset
		piece := c.readPiece(r, buf)
		var header []byte
		switch {
		case r.status != success:
			header = appendErrorChunk(buf[:0], r)
		case piece == nil:
			header = appendChunk(buf[:0], r, chunkNone, 0)
		default:
			header = be.AppendUint64(appendChunk(buf[:0], r, chunkData, 8+len(piece)), uint64(offset))
		}
		more = c.send(buf.join(header, piece)) && r.status == success && r.length > 0
	}
}

// readSimple has to disconnect if a piece fails after the header has announced success.
func (c *connection) readSimple(r *request, buf *buffer) {
	piece := c.readPiece(r, buf)
	out := buf.join(appendSimpleReply(buf[:0], r), piece)
	c.writing.Lock()
	defer c.writing.Unlock()
	for c.sendLocked(out) && r.status == success && r.length > 0 {
		if out = c.readPiece(r, buf); out == nil {
			c.writeErr = errors.New("a read failed in the middle of a simple reply")
			c.stop()
		}
	}
}
