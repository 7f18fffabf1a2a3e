package admin

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestLimitIsOnSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := LimitSilence(t.Context())
		request := func(respond func(net.Conn)) error {
			command, node := net.Pipe()
			go respond(node)
			_, err := io.ReadAll(limitedConn{command, ctx.Value(silenceKey{}).(*silence)})
			return err
		}
		busy := func(node net.Conn) {
			for range 10 {
				time.Sleep(silenceLimit - time.Second)
				_, _ = node.Write([]byte("x"))
			}
			node.Close()
		}
		if err := request(busy); err != nil || ctx.Err() != nil {
			t.Fatalf("a busy node: %v, %v", err, ctx.Err())
		}
		begun := time.Now()
		_ = request(func(node net.Conn) { time.AfterFunc(15*time.Second, func() { node.Close() }) })
		err := request(func(net.Conn) {})
		if took := time.Since(begun); err != ErrSilent || context.Cause(ctx) != ErrSilent || took != silenceLimit {
			t.Errorf("two requests to a node that hangs: %v, %v after %v", err, context.Cause(ctx), took)
		}
	})
}
