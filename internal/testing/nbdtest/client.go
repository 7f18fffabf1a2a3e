// Package nbdtest is an NBD client for tests. Unlike real clients it also sends invalid
// requests. It shares no code with the server.
package nbdtest

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/must"
)

// Commands and their flags.
const (
	Read, Write, Disconnect, Flush, Trim, WriteZeroes, BlockStatus = 0, 1, 2, 3, 4, 6, 7
	FUA, NoHole, OneExtent                                         = 1, 2, 8
)

var be = binary.BigEndian

// A Request is one command. Data is the payload of a write, or the buffer of a read.
type Request struct {
	Command, Flags uint16
	Offset         uint64
	Length         uint32 // in addition to that of Data
	Data           []byte
}

// Header encodes the request without its payload.
func (r Request) Header(cookie uint64) []byte {
	b := be.AppendUint16(be.AppendUint16(be.AppendUint32(make([]byte, 0, 28), 0x25609513), r.Flags), r.Command)
	return be.AppendUint32(be.AppendUint64(be.AppendUint64(b, cookie), r.Offset), r.Length+uint32(len(r.Data)))
}

// Option encodes an option of the handshake.
func Option(option uint32, data string) string {
	return string(be.AppendUint32(be.AppendUint32([]byte("IHAVEOPT"), option), uint32(len(data)))) + data
}

// Hello is a client's whole handshake.
func Hello(structured bool) string {
	if structured {
		return "\x00\x00\x00\x03" + Option(8, "") + Option(1, "")
	}
	return "\x00\x00\x00\x03" + Option(1, "")
}

// A Client is one connection. It is not safe for concurrent use.
type Client struct {
	net.Conn
	t       testing.TB
	in      *bufio.Reader
	cookie  uint64
	pending map[uint64]Request
}

// Dial connects to the default export on a Unix socket, until the test ends.
func Dial(t testing.TB, socket string, structured bool) *Client {
	t.Helper()
	conn, err := net.Dial("unix", socket)
	c := &Client{Conn: conn, t: t, in: bufio.NewReader(conn), pending: map[uint64]Request{}}
	must.Succeed(c.t, err)
	t.Cleanup(func() { conn.Close() })
	must.Succeed(c.t, conn.SetDeadline(time.Now().Add(5*time.Minute)))
	_, err = io.WriteString(conn, Hello(structured))
	must.Succeed(c.t, err)
	replies := 18 + 10 // greeting and export
	if structured {
		replies += 20
	}
	_, err = c.in.Discard(replies)
	must.Succeed(c.t, err)
	return c
}

// Send sends a request without waiting for the reply.
func (c *Client) Send(r Request) {
	c.cookie++
	c.pending[c.cookie] = r
	message := net.Buffers{r.Header(c.cookie)}
	if r.Command == Write {
		message = append(message, r.Data)
	}
	_, err := message.WriteTo(c.Conn)
	must.Succeed(c.t, err)
}

// Receive waits until any request is complete, and returns it with the server's error value.
func (c *Client) Receive() (r Request, errno uint32, err error) {
	read := func(b []byte) []byte {
		if err == nil {
			_, err = io.ReadFull(c.in, b)
		}
		return b
	}
	var head [32]byte
	for done := false; !done && err == nil; {
		cookie := be.Uint64(read(head[:16])[8:])
		var known bool
		switch r, known = c.pending[cookie]; {
		case err != nil:
		case known && be.Uint32(head[:]) == 0x67446698:
			if done, errno = true, be.Uint32(head[4:]); errno == 0 && r.Command == Read {
				read(r.Data)
			}
		case known && be.Uint32(head[:]) == 0x668e33ef:
			done = head[5]&1 != 0
			if length := be.Uint32(read(head[16:20])); be.Uint16(head[6:]) == 1 {
				read(r.Data[be.Uint64(read(head[20:28]))-r.Offset:][:length-8])
			} else if length > 0 {
				errno = be.Uint32(read(make([]byte, length)))
			}
		default:
			err = fmt.Errorf("unexpected reply %x", head[:16])
		}
		if done {
			delete(c.pending, cookie)
		}
	}
	return r, errno, err
}

// Await is Receive, and fails the test unless the error value is want.
func (c *Client) Await(want uint32) Request {
	r, errno, err := c.Receive()
	if err != nil || errno != want {
		c.t.Helper()
		c.t.Fatalf("command %d at offset %d: error value %d, want %d (%v)", r.Command, r.Offset, errno, want, err)
	}
	return r
}

// Do sends a request that must succeed, and returns its Data.
func (c *Client) Do(r Request) []byte {
	c.t.Helper()
	c.Send(r)
	return c.Await(0).Data
}
