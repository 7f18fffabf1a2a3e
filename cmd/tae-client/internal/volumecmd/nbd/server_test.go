package nbd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/nbdtest"
)

// memory is a device that panics on a range outside it.
type memory struct {
	mu     sync.Mutex
	data   []byte
	sparse bool
	calls  []string
	before func(call string, offset int64) error
}

func (m *memory) do(call string, offset, n int64, f func([]byte)) (int, error) {
	if m.before != nil {
		if err := m.before(call, offset); err != nil {
			return 0, err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls = append(m.calls, call)
	f(m.data[offset : offset+n])
	return int(n), nil
}

func (m *memory) takeCalls() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	calls := strings.Join(m.calls, " ")
	m.calls = nil
	return calls
}

func (m *memory) clear(call string, offset, n int64) error {
	_, err := m.do(call, offset, n, func(b []byte) { clear(b) })
	return err
}

func (m *memory) Size() int64                { return int64(len(m.data)) }
func (m *memory) SectorSize() int            { return 4096 }
func (m *memory) Sync() error                { return m.clear("sync", 0, 0) }
func (m *memory) Sparse() bool               { return m.sparse }
func (m *memory) Zero(offset, n int64) error { return m.clear("zero", offset, n) }

// Extent takes every zero byte for a hole.
func (m *memory) Extent(offset int64) (length int64, hole bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	hole = m.data[offset] == 0
	for _, b := range m.data[offset:] {
		if (b == 0) != hole {
			break
		}
		length++
	}
	return length, hole
}

func (m *memory) ReadAt(p []byte, offset int64) (int, error) {
	return m.do("read", offset, int64(len(p)), func(b []byte) { copy(p, b) })
}

func (m *memory) WriteAt(p []byte, offset int64) (int, error) {
	return m.do("write", offset, int64(len(p)), func(b []byte) { copy(b, p) })
}

const deviceSize = 4 * pieceSize

func serve(t *testing.T, m *memory, readOnly bool) (socket string, stop func()) {
	m.data = make([]byte, deviceSize)
	dir, err := os.MkdirTemp("", "nbd") // the path of t.TempDir may be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- (&Server{m, readOnly, func(err error) { t.Log(err) }}).Serve(ctx, l) }()
	t.Cleanup(func() {
		if err := errors.Join(<-ended, os.RemoveAll(dir)); err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String(), stop
}

func TestDataAcrossConnections(t *testing.T) {
	socket, _ := serve(t, &memory{}, false)
	clients := []*nbdtest.Client{nbdtest.Dial(t, socket, false), nbdtest.Dial(t, socket, true)}
	source := rand.NewChaCha8([32]byte{})
	for i, n := range []int{0, 1, pieceSize - 100, pieceSize, 3*pieceSize + 1} {
		data := make([]byte, n)
		source.Read(data)
		clients[i%2].Do(nbdtest.Request{Command: nbdtest.Write, Offset: 100, Data: data})
		clients[i%2].Do(nbdtest.Request{Command: nbdtest.WriteZeroes, Flags: nbdtest.NoHole, Offset: 100, Length: uint32(n / 2)})
		clear(data[:n/2])
		for _, c := range clients {
			for range workers + 2 {
				c.Send(nbdtest.Request{Offset: 100, Data: make([]byte, n)})
			}
			for range workers + 2 {
				if !bytes.Equal(c.Await(0).Data, data) {
					t.Fatalf("wrong data of %d bytes", n)
				}
			}
		}
	}
}

func TestRequests(t *testing.T) {
	type request = nbdtest.Request
	for _, structured := range []bool{false, true} {
		m := &memory{before: func(_ string, offset int64) error {
			return map[int64]error{5: errors.New("bad block"), 28: fmt.Errorf("write: %w", syscall.ENOSPC)}[offset]
		}}
		socket, _ := serve(t, m, false)
		c := nbdtest.Dial(t, socket, structured)
		for i, step := range []struct {
			request
			errno uint32
			calls string
		}{
			{request{Offset: deviceSize, Length: 1}, 22, ""},
			{request{Offset: 1<<64 - 1, Length: 2}, 22, ""},
			{request{Offset: 1<<63 - 1, Length: 2}, 22, ""},
			{request{Length: 1<<32 - 1}, 22, ""},
			{request{Offset: 5, Length: 1}, 5, ""},
			{request{Flags: nbdtest.NoHole, Length: 1}, 22, ""},
			{request{Command: 5}, 22, ""},
			{request{Command: 999}, 22, ""},
			{request{Command: nbdtest.BlockStatus, Length: 1}, 22, ""},
			{request{Command: nbdtest.Write, Offset: 1, Data: make([]byte, deviceSize)}, 28, ""},
			{request{Command: nbdtest.Write, Offset: 1<<64 - 1, Data: make([]byte, deviceSize)}, 28, ""},
			{request{Command: nbdtest.Write, Data: make([]byte, maxPayload+1)}, 22, ""},
			{request{Command: nbdtest.Write, Flags: nbdtest.FUA, Offset: 28, Data: make([]byte, 2*pieceSize)}, 28, ""},
			{request{Command: nbdtest.Trim, Offset: deviceSize, Length: 1}, 22, ""},
			{request{Command: nbdtest.WriteZeroes, Offset: deviceSize, Length: 1}, 28, ""},
			{request{Command: nbdtest.Write, Data: []byte{1}}, 0, "write"},
			{request{Command: nbdtest.Write, Flags: nbdtest.FUA, Data: []byte{1}}, 0, "write sync"},
			{request{Command: nbdtest.Trim, Flags: nbdtest.FUA, Length: 1}, 0, "zero sync"},
			{request{Command: nbdtest.WriteZeroes, Flags: nbdtest.FUA, Length: 1}, 0, "zero sync"},
			{request{Command: nbdtest.WriteZeroes, Flags: nbdtest.NoHole, Length: 1}, 0, "write"},
			{request{Command: nbdtest.Flush}, 0, "sync"},
		} {
			c.Send(step.request)
			c.Await(step.errno)
			if calls := m.takeCalls(); calls != step.calls {
				t.Errorf("step %d: the device saw %q, want %q", i, calls, step.calls)
			}
		}
	}
}

func TestTrimmedRangeReadsAsZeros(t *testing.T) {
	for _, sparse := range []bool{false, true} {
		socket, _ := serve(t, &memory{sparse: sparse}, false)
		c := nbdtest.Dial(t, socket, true)
		c.Do(nbdtest.Request{Command: nbdtest.Write, Data: []byte{1, 2, 3, 4}})
		c.Do(nbdtest.Request{Command: nbdtest.Trim, Offset: 1, Length: 2})
		if got := c.Do(nbdtest.Request{Data: make([]byte, 4)}); !bytes.Equal(got, []byte{1, 0, 0, 4}) {
			t.Errorf("sparse %v: got %v after a trim of the middle", sparse, got)
		}
	}
}

func TestTrimIsOfferedOnlyIfItReleasesSpace(t *testing.T) {
	for _, sparse := range []bool{false, true} {
		for _, readOnly := range []bool{false, true} {
			c := &connection{Server: &Server{Device: &memory{sparse: sparse}, ReadOnly: readOnly}}
			flags := be.Uint16(c.appendExport(nil)[8:])
			if offered := flags&exportTrim != 0; offered != (sparse && !readOnly) {
				t.Errorf("sparse %v, read-only %v: got the flags %#x", sparse, readOnly, flags)
			}
		}
	}
}

func TestReadOnly(t *testing.T) {
	socket, _ := serve(t, &memory{}, true)
	c := nbdtest.Dial(t, socket, false)
	for _, command := range []uint16{nbdtest.Write, nbdtest.Trim, nbdtest.WriteZeroes} {
		c.Send(nbdtest.Request{Command: command, Data: []byte{1}})
		c.Await(1)
	}
	if c.Do(nbdtest.Request{Data: []byte{2}})[0] != 0 {
		t.Error("the device was changed")
	}
}

func TestLateReadErrorIsNeverSuccess(t *testing.T) {
	socket, _ := serve(t, &memory{before: func(_ string, offset int64) error { return map[int64]error{pieceSize: syscall.EIO}[offset] }}, false)
	for _, structured := range []bool{false, true} {
		c := nbdtest.Dial(t, socket, structured)
		c.Send(nbdtest.Request{Data: make([]byte, deviceSize)})
		if _, errno, err := c.Receive(); structured && errno != 5 || !structured && err != io.ErrUnexpectedEOF {
			t.Errorf("structured %v: error value %d, %v", structured, errno, err)
		}
	}
}

func TestSlowRequestIsOvertakenAndCompleted(t *testing.T) {
	for _, shutdown := range []bool{false, true} {
		release := make(chan error)
		socket, stop := serve(t, &memory{before: func(call string, _ int64) error {
			if call == "sync" {
				return <-release
			}
			return nil
		}}, false)
		c := nbdtest.Dial(t, socket, true)
		c.Send(nbdtest.Request{Command: nbdtest.Flush})
		c.Do(nbdtest.Request{Data: []byte{0}})
		if shutdown {
			stop()
		} else {
			c.Send(nbdtest.Request{Command: nbdtest.Disconnect})
		}
		release <- syscall.EIO
		c.Await(5)
		if _, _, err := c.Receive(); err != io.EOF {
			t.Errorf("shutdown %v: the connection ended with %v", shutdown, err)
		}
	}
}

func TestConnectionLimit(t *testing.T) {
	socket, _ := serve(t, &memory{}, false)
	var last *nbdtest.Client
	for range maxConnections {
		last = nbdtest.Dial(t, socket, false)
	}
	extra, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer extra.Close()
	if n, _ := extra.Read(make([]byte, 1)); n != 0 {
		t.Error("a connection over the limit was greeted")
	}
	last.Write(make([]byte, requestSize)) // invalid, so the server frees the slot
	io.Copy(io.Discard, last.Conn)
	nbdtest.Dial(t, socket, false).Do(nbdtest.Request{Command: nbdtest.Flush})
}

const clientFlags, defaultExport = "\x00\x00\x00\x01", "\x00\x00\x00\x00\x00\x00"

var handshakes = []struct {
	client   string
	replies  []uint32
	transmit bool
}{
	{"GET / HTTP/1.1\r\n\r\n", nil, false},
	{clientFlags + "not the magic of an option", nil, false},
	{clientFlags + nbdtest.Option(1, "other"), nil, false},
	{clientFlags + nbdtest.Option(2, "") + nbdtest.Option(3, ""), []uint32{repAck}, false},
	{clientFlags + nbdtest.Option(3, "") + nbdtest.Option(8, "x"), []uint32{repServer, repAck, repErrInvalid}, false},
	{clientFlags + nbdtest.Option(6, defaultExport), []uint32{repInfo, repInfo, repAck}, false},
	{clientFlags + nbdtest.Option(7, "\x00\x00\x00\x01x\x00\x00"), []uint32{repErrUnknown}, false},
	{clientFlags + nbdtest.Option(7, "\xff\xff\xff\xff\x00\x00") + nbdtest.Option(7, defaultExport+"x"), []uint32{repErrInvalid, repErrInvalid}, false},
	{clientFlags + nbdtest.Option(7, strings.Repeat("x", maxOption+1)) + nbdtest.Option(5, ""), []uint32{repErrTooBig, repErrUnsupported}, false},
	{clientFlags + nbdtest.Option(99, "x") + nbdtest.Option(7, defaultExport), []uint32{repErrUnsupported, repInfo, repInfo, repAck}, true},
}

func TestHandshake(t *testing.T) {
	negotiate := func(client string) ([]byte, error) {
		var out bytes.Buffer
		err := (&Server{Device: &memory{}}).newConnection(strings.NewReader(client), &out, nil).negotiate()
		return out.Bytes()[18:], err
	}
	for i, h := range handshakes {
		var replies []uint32
		b, err := negotiate(h.client)
		for ; len(b) > 0; b = b[20+be.Uint32(b[16:]):] {
			replies = append(replies, be.Uint32(b[12:]))
		}
		if !slices.Equal(replies, h.replies) || (err == nil) != h.transmit {
			t.Errorf("case %d: replies %x, %v", i, replies, err)
		}
	}
	if b, err := negotiate(clientFlags + nbdtest.Option(1, "")); err != nil || len(b) != 10+124 {
		t.Errorf("an old client got %d bytes, %v", len(b), err)
	}
}

func FuzzConnection(f *testing.F) {
	for _, h := range handshakes {
		f.Add(h.client, false)
	}
	for command := range uint16(14) {
		header := string(nbdtest.Request{Command: command / 2, Offset: 1, Length: requestSize}.Header(1))
		f.Add(nbdtest.Hello(command%2 == 0)+header+header, command%4 == 0)
	}
	status := nbdtest.Request{Command: nbdtest.BlockStatus, Offset: 1, Length: 100}
	trim := nbdtest.Request{Command: nbdtest.Trim, Offset: 10, Length: 10}
	f.Add(statusHello+string(trim.Header(1))+string(status.Header(2)), false)
	f.Fuzz(func(t *testing.T, client string, readOnly bool) {
		m := &memory{sparse: true, data: bytes.Repeat([]byte{1}, 8192)}
		c := (&Server{m, readOnly, func(error) {}}).newConnection(strings.NewReader(client), io.Discard, func() {})
		if c.negotiate() == nil && c.transmit() == nil {
			t.Error("the connection ended without a reason")
		}
		if readOnly && bytes.Count(m.data, []byte{1}) != len(m.data) {
			t.Error("a read-only device was changed")
		}
	})
}
