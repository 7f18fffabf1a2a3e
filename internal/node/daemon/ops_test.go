package daemon

import (
	"context"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

type idleListener struct{ net.Listener }

func (idleListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9770} }

// opsAfter returns a server whose attempts to listen fail with these errors, and then succeed.
func opsAfter(failures ...error) (*opsServer, *observer.ObservedLogs) {
	core, logs := observer.New(zap.WarnLevel)
	listen := func(string, string) (net.Listener, error) {
		if len(failures) == 0 {
			return idleListener{}, nil
		}
		err := failures[0]
		failures = failures[1:]
		return nil, &net.OpError{Op: "listen", Err: err}
	}
	return &opsServer{process: &process{log: zap.New(core)}, listen: listen}, logs
}

func TestOpsPortOpensOnceItsAddressExists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, logs := opsAfter(syscall.EADDRNOTAVAIL, syscall.EADDRNOTAVAIL, syscall.EADDRINUSE, syscall.EADDRINUSE)
		if err := o.start(); err != nil || logs.Len() != 1 {
			t.Fatalf("got %v and %d warnings, want a start with one warning", err, logs.Len())
		}

		brief, cancel := context.WithTimeout(t.Context(), opsRetry+time.Second)
		defer cancel()
		if o.await(brief) {
			t.Error("the port is open without its address")
		}
		if !o.await(t.Context()) || o.listener == nil || logs.Len() != 2 {
			t.Errorf("got the listener %v and the log %v, want an open port and one error", o.listener, logs.All())
		}
	})
}

func TestOpsPortInUseFailsTheStart(t *testing.T) {
	o, _ := opsAfter(syscall.EADDRINUSE)
	if o.start() == nil {
		t.Error("the node starts")
	}
}
