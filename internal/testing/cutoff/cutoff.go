// Package cutoff tests what programs get when a connection ends early. It stands between clients and their servers
// as a TCP forwarder does, and closes connections in good order, so that the clients' reads return io.EOF.
//
// It counts what it reads from the servers, not bytes. So the cuts fall before and within each message, from the
// handshake to the last response.
package cutoff

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

// A Line has the connections of one attempt, to any number of servers. The zero value cuts none. It is safe
// for concurrent use.
type Line struct {
	at      int64 // the number of the read that is cut, from 1
	within  bool  // the first half of that read gets through
	lasting bool  // all later reads are cut too, and so are new connections

	reads   atomic.Int64
	stalled atomic.Pointer[func()]
	closers sync.Map // the set of listeners and connections
}

// Forward returns an address that leads to a server until Close. Both are host:port on loopback.
func (l *Line) Forward(t testing.TB, server string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	l.closers.Store(listener, nil)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go l.serve(conn.(*net.TCPConn), server)
		}
	}()
	return listener.Addr().String()
}

var nodeAddress = regexp.MustCompile(`/ip4/127\.0\.0\.1/tcp/\d+`)

// ForwardCluster copies the directory of a client.yaml, with addresses in its cluster.yaml that lead through
// the line. It returns the copy's path.
func (l *Line) ForwardCluster(t testing.TB, configFile string) string {
	dir := t.TempDir()
	entries, err := os.ReadDir(filepath.Dir(configFile))
	must.Succeed(t, err)
	for _, entry := range entries {
		text, err := os.ReadFile(filepath.Join(filepath.Dir(configFile), entry.Name()))
		must.Succeed(t, err)
		text = nodeAddress.ReplaceAllFunc(text, func(address []byte) []byte {
			forwarded := l.Forward(t, "127.0.0.1:"+filepath.Base(string(address)))
			return []byte("/ip4/" + strings.Replace(forwarded, ":", "/tcp/", 1))
		})
		must.Succeed(t, os.WriteFile(filepath.Join(dir, entry.Name()), text, 0o600))
	}
	return filepath.Join(dir, filepath.Base(configFile))
}

// Stall drops all that the servers send from now on. The channel is closed once they have sent something.
func (l *Line) Stall() <-chan struct{} {
	dropped := make(chan struct{})
	l.stalled.Store(new(sync.OnceFunc(func() { close(dropped) })))
	return dropped
}

// Close ends all listeners and connections.
func (l *Line) Close() {
	for closer := range l.closers.Range {
		_ = closer.(io.Closer).Close()
	}
}

func (l *Line) serve(client *net.TCPConn, address string) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		_ = client.Close()
		return
	}
	l.closers.Store(client, nil)
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
		_, _ = io.Copy(io.Discard, client) // unread bytes would turn the end into a reset
		_ = client.Close()
	}()

	l.pass(client, server)
	_ = client.CloseWrite()
	_ = server.Close()
}

// pass copies what a server sends, up to the cut.
func (l *Line) pass(client io.Writer, server io.Reader) {
	buf := make([]byte, 64<<10)
	for {
		n, err := server.Read(buf)
		if err != nil {
			return
		}
		if drop := l.stalled.Load(); drop != nil {
			(*drop)()
			continue
		}

		read := l.reads.Add(1)
		if read == l.at || l.lasting && read > l.at {
			if l.within {
				_, _ = client.Write(buf[:n/2])
			}
			return
		}
		if _, err := client.Write(buf[:n]); err != nil {
			return
		}
	}
}

// A Sweep cuts an exchange at one place after another.
type Sweep struct {
	Lasting  bool // the servers stay out of reach after the cut, so that no retry hides it
	Parallel bool // the attempts may overlap
	Most     int  // bounds the number of reads that are cut, which are then spread evenly; 0 means all
}

// Run calls attempt without a cut, and then with each. attempt passes every error that it gets to check, and fails
// the test itself if a call succeeds with a wrong result. No error may match io.EOF or io.ErrUnexpectedEOF, and
// some error's text must have "EOF", or the cuts would prove nothing.
func (s Sweep) Run(t *testing.T, attempt func(l *Line, check func(error))) {
	t.Helper()
	sound := new(Line)
	attempt(sound, func(err error) {
		if err != nil {
			t.Errorf("without a cut: %v", err)
		}
	})
	sound.Close()
	if t.Failed() {
		return
	}

	reads, step := sound.reads.Load(), int64(1)
	if s.Most > 0 {
		step += reads / int64(s.Most)
	}
	var cuts, ended atomic.Int64
	var attempts sync.WaitGroup
	turns := make(chan struct{}, 1)
	if s.Parallel {
		turns = make(chan struct{}, 16)
	}
	for at := int64(1); at <= reads; at += step {
		for _, within := range []bool{false, true} {
			check := func(err error) {
				if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
					t.Errorf("read %d of %d, cut within it %v: the error passes for the end of the data: %v", at, reads, within, err)
				}
				if err != nil && strings.Contains(err.Error(), "EOF") {
					ended.Add(1)
				}
			}
			turns <- struct{}{}
			attempts.Go(func() {
				defer func() { <-turns }()
				l := &Line{at: at, within: within, lasting: s.Lasting}
				defer l.Close()
				attempt(l, check)
				cuts.Add(1)
			})
		}
	}
	attempts.Wait()

	if ended.Load() == 0 {
		t.Errorf("none of %d cuts led to an error about EOF", cuts.Load())
	}
	t.Logf("%d cuts in %d reads, %d errors about EOF", cuts.Load(), reads, ended.Load())
}
