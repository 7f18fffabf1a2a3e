package agent

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/taetest"
)

// A doorway is a server behind a small door. Its handler reads the request's body.
type doorway struct {
	*testing.T
	door *door
}

// newDoorway asks for the token, unless proven is set, as it is for a Unix socket.
func newDoorway(t *testing.T, most int, proven bool) *doorway {
	l, err := ListenLoopback("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w := &doorway{T: t, door: newDoor(l, most, proven)}
	w.door.warn = func() {}
	g := &guard{log: slog.New(slog.DiscardHandler), next: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })}
	if token := secret.New([]byte(testToken)); !proven {
		g.token = func() *secret.Bytes { return &token }
	}
	server := &http.Server{Handler: g, ConnContext: withCaller, ConnState: noteIdle}
	go func() { _ = server.Serve(w.door) }()
	t.Cleanup(func() { server.Close() })
	return w
}

const (
	withToken    = "POST /v1/sys/mounts HTTP/1.1\r\nHost: localhost\r\nX-Vault-Token: " + testToken + "\r\nContent-Length: 2\r\n\r\n{}"
	withoutToken = "GET " + healthPath + " HTTP/1.1\r\nHost: localhost\r\n\r\n"
)

// A visitor is the client's end of a connection.
type visitor struct {
	net.Conn
	responses *bufio.Reader
}

func visit(t *testing.T, addr net.Addr) visitor {
	conn, err := net.Dial(addr.Network(), addr.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	return visitor{conn, bufio.NewReader(conn)}
}

// finish sends a request, or the rest of one, and reads the response.
func (v visitor) finish(text string) error {
	if _, err := io.WriteString(v, text); err != nil {
		return err
	}
	response, err := http.ReadResponse(v.responses, nil)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

func (v visitor) closedByServer() bool {
	_, err := v.responses.ReadByte()
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

// await waits until the door has admitted a visitor, and takes it for idle or not.
func (w *doorway) await(v visitor, idle bool) {
	w.Helper()
	reached := func() bool {
		w.door.mu.Lock()
		defer w.door.mu.Unlock()
		for _, c := range w.door.inside {
			if c.RemoteAddr().String() == v.LocalAddr().String() {
				return (c.idleSince.Load() != nil) == idle
			}
		}
		return false
	}
	for deadline := time.Now().Add(time.Minute); !reached(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			w.Fatalf("the connection is not inside with idle = %v", idle)
		}
	}
}

// use completes a request, and leaves the connection idle.
func (w *doorway) use(v visitor, text string) visitor {
	w.Helper()
	if err := v.finish(text); err != nil {
		w.Fatal(err)
	}
	w.await(v, true)
	return v
}

// begin sends the first bytes of a request.
func (w *doorway) begin(v visitor, text string) {
	w.Helper()
	if _, err := io.WriteString(v, text); err != nil {
		w.Fatal(err)
	}
	w.await(v, false)
}

func (w *doorway) fill(count int, text string) (visitors []visitor) {
	w.Helper()
	for range count {
		visitors = append(visitors, w.use(visit(w.T, w.door.Addr()), text))
	}
	return visitors
}

// age makes the idle connections old enough to be closed.
func (w *doorway) age() {
	w.door.mu.Lock()
	defer w.door.mu.Unlock()
	for _, c := range w.door.inside {
		if since := c.idleSince.Load(); since != nil {
			c.idleSince.CompareAndSwap(since, new(since.Add(-minIdle)))
		}
	}
}

// A client that was not told of the end would send its next request into a closed connection.
func TestBusyConnectionsEndOnlyWithNotice(t *testing.T) {
	w := newDoorway(t, 4, true)
	busy := w.fill(4, withToken)
	for _, v := range busy {
		w.begin(v, withToken[:2])
	}
	extra := visit(t, w.door.Addr())
	if _, err := io.WriteString(extra, withToken); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(extra.responses, nil)
	if err != nil || response.StatusCode != http.StatusOK || !response.Close {
		t.Fatalf("got %+v and %v, want a response that announces the end", response, err)
	}
}

func TestLongestIdleConnectionMakesRoom(t *testing.T) {
	for _, proven := range []bool{false, true} {
		w := newDoorway(t, 5, proven)
		v := w.fill(5, withToken)
		inHeader, inBody := 2, len(withToken)-1
		w.begin(v[0], withToken[:inHeader])
		w.begin(v[1], withToken[:inBody])
		w.use(v[2], withToken)

		w.age()
		w.fill(2, withToken)
		if !v[3].closedByServer() || !v[4].closedByServer() {
			t.Error("the longest idle connections are still open")
		}
		w.use(v[0], withToken[inHeader:])
		w.use(v[1], withToken[inBody:])
		w.use(v[2], withToken)
	}
}

func TestStrangersDisplaceNoIdleConnection(t *testing.T) {
	w := newDoorway(t, 4, false)
	application := w.fill(4, withToken)
	strangers := w.fill(10, withoutToken)
	if !strangers[8].closedByServer() {
		t.Error("a stranger has kept its place")
	}
	for _, v := range application {
		w.use(v, withToken)
	}
}

// Until it sends the token, a new connection of the application looks like a stranger's.
func TestNewConnectionsDoNotDisplaceEachOther(t *testing.T) {
	w := newDoorway(t, 12, false)
	w.fill(12, withToken)
	for range 2 { // the spare places become free again
		w.age()
		var burst []visitor
		for range 3 {
			v := visit(t, w.door.Addr())
			w.await(v, false)
			burst = append(burst, v)
		}
		for _, v := range burst {
			w.use(v, withToken)
		}
	}
}

func TestWaitingConnectionEntersWhenARequestEnds(t *testing.T) {
	w := newDoorway(t, 4, true)
	var busy []visitor
	for i := range 5 {
		busy = append(busy, visit(t, w.door.Addr()))
		w.begin(busy[i], withToken[:2])
	}
	waiting := visit(t, w.door.Addr())
	for _, v := range busy[:2] {
		if err := v.finish(withToken[2:]); err != nil {
			t.Fatal(err)
		}
	}
	if err := waiting.finish(withToken); err != nil {
		t.Error(err)
	}
}

// Several callers open a connection for each request, and close none.
func TestLeakedConnectionsDoNotStallTheAgent(t *testing.T) {
	if testing.Short() {
		t.Skip("opens thousands of connections")
	}
	a := newAgent(t, taetest.NewCluster(t, 3, 2), Config{})
	var log bytes.Buffer
	a.log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	l, err := ListenLoopback("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	token := secret.New([]byte(testToken))
	var served sync.WaitGroup
	served.Go(func() { _ = a.Serve(t.Context(), Listener{Listener: l, Token: &token}) })
	t.Cleanup(func() {
		served.Wait()
		if got := strings.Count(log.String(), "closing idle connections"); got < 1 || got > 2 { // a slow run may last a minute
			t.Errorf("got %d warnings, want one", got)
		}
	})
	const callers = 32
	for opened := 0; opened < 3*connectionLimit()/2 && !t.Failed(); opened += callers {
		if opened/callers == connectionLimit()/callers {
			time.Sleep(minIdle) // the first connections may be too young to be closed
		}
		var round sync.WaitGroup
		for range callers {
			v := visit(t, l.Addr())
			round.Go(func() {
				if err := v.finish(withToken); err != nil {
					t.Errorf("after %d connections: %v", opened, err)
				}
			})
		}
		round.Wait()
	}
}
