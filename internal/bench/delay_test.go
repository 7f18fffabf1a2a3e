package bench

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// echoLink returns a link to an echo server, and a function that opens a connection over it.
func echoLink(t *testing.T, rtt time.Duration) (*delayedLink, func() net.Conn) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	go echoTCP(server)
	l, err := newDelayedLink(t.Context(), server.Addr().String(), rtt, new(tripClock))
	if err != nil {
		t.Fatal(err)
	}
	return l, func() net.Conn {
		conn, err := net.Dial("tcp", l.listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
}

func TestDelayedLinkCountsTheLongestChain(t *testing.T) {
	const rtt = 2 * time.Millisecond
	l, dial := echoLink(t, rtt)
	var conn net.Conn
	for _, c := range []struct {
		name               string
		messages, together int
		want               int
	}{
		{"with the handshake", 1, 1, 2},
		{"in sequence", 5, 1, 5},
		{"in one write", 1, 5, 1},
	} {
		begin := time.Now()
		got, err := l.clock.count(func() error {
			if conn == nil {
				conn = dial()
			}
			for i := range c.messages {
				sent, back := bytes.Repeat([]byte{byte(i + 1)}, c.together*echoSize), make([]byte, c.together*echoSize)
				if _, err := conn.Write(sent); err != nil {
					return err
				}
				if _, err := io.ReadFull(conn, back); err != nil {
					return err
				}
				if !bytes.Equal(sent, back) {
					t.Errorf("%s: the echo differs", c.name)
				}
			}
			return nil
		})
		if took := time.Since(begin); err != nil || got != c.want || took < rtt*time.Duration(c.want) {
			t.Errorf("%s: %d round trips in %v, error %v; want %d", c.name, got, took, err, c.want)
		}
	}
}

func TestDelayedLinkForgetsOnlyExistingConnections(t *testing.T) {
	l, dial := echoLink(t, time.Millisecond)
	echo := func(conn net.Conn) error { return roundTrip(conn, make([]byte, echoSize), make([]byte, echoSize)) }
	old := dial()
	if err := echo(old); err != nil {
		t.Fatal(err)
	}
	l.mapping.Add(1)
	if err := echo(dial()); err != nil {
		t.Errorf("a new connection: %v", err)
	}
	_ = old.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
	if err := echo(old); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a forgotten connection: %v; want silence", err)
	}
}
