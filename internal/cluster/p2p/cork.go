package p2p

import (
	"net"
	"sync"
	"sync/atomic"
)

// maxRecord is the most plaintext in one TLS record.
const maxRecord = 16 << 10

// Write sends all records of b in one system call. crypto/tls makes one for each record, and
// each wakes the peer. Only the multiplexer's send loop calls it.
func (c *tlsConn) Write(b []byte) (int, error) {
	if len(b) <= maxRecord {
		return c.Conn.Write(b)
	}
	// The last record takes the others along, so that crypto/tls sees an error, and Close a Write.
	head := (len(b) - 1) / maxRecord * maxRecord
	c.raw.cork(true)
	_, err := c.Conn.Write(b[:head])
	c.raw.cork(false)
	if err == nil {
		_, err = c.Conn.Write(b[head:])
	}
	if err != nil {
		return 0, err
	}
	return len(b), nil
}

var heldRecords = sync.Pool{New: func() any { return new([]byte) }}

// A corkedConn holds back what is written while it is corked, until the next Write after that.
type corkedConn struct {
	net.Conn
	corked atomic.Bool
	held   *[]byte // crypto/tls serializes the calls of Write
}

func (c *corkedConn) cork(on bool) { c.corked.Store(on) }

func (c *corkedConn) Write(b []byte) (int, error) {
	corked := c.corked.Load()
	if c.held == nil {
		if !corked {
			return c.Conn.Write(b)
		}
		c.held = heldRecords.Get().(*[]byte)
	}
	*c.held = append(*c.held, b...)
	if corked {
		return len(b), nil
	}
	_, err := c.Conn.Write(*c.held)
	*c.held = (*c.held)[:0]
	heldRecords.Put(c.held)
	c.held = nil
	if err != nil {
		return 0, err
	}
	return len(b), nil
}
