package admin

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// silenceLimit leaves a command some seconds to end within a minute.
const silenceLimit = 50 * time.Second

// ErrSilent is the cause with which a context from LimitSilence ends.
var ErrSilent = errors.New("the node does not respond; check its log, and restart it if it hangs")

// A silence adds up the waits since a node last sent anything, since some requests give up sooner.
type silence struct {
	lasted atomic.Int64 // nanoseconds
	end    context.CancelCauseFunc
}

type silenceKey struct{}

// LimitSilence returns a context that ends when the requests made with it have waited 50 s for the
// node's next byte. It does not suit orders, which the node may still carry out.
func LimitSilence(ctx context.Context) context.Context {
	ctx, end := context.WithCancelCause(ctx)
	return context.WithValue(ctx, silenceKey{}, &silence{end: end})
}

type limitedConn struct {
	net.Conn
	*silence
}

func (c limitedConn) Read(b []byte) (int, error) {
	begun := time.Now()
	_ = c.SetReadDeadline(begun.Add(silenceLimit - time.Duration(c.lasted.Load()))) // Read reports a closed connection
	n, err := c.Conn.Read(b)
	if c.lasted.Add(int64(time.Since(begun))); n > 0 {
		c.lasted.Store(0)
	} else if errors.Is(err, os.ErrDeadlineExceeded) {
		c.end(ErrSilent)
		err = ErrSilent
	}
	return n, err
}
