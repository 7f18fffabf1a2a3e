package sqlopen

import (
	"context"
	"net"
	"syscall"

	"github.com/tae/tae/internal/base/longwait"
)

// A socket keeps syscall.Conn, with which MySQL's driver finds connections that the server has closed.
type socket interface {
	net.Conn
	syscall.Conn
}

// A reportingConn says when its server is silent. Some statements, such as those that build an index, have no limit.
type reportingConn struct {
	socket
	server string
}

func (c reportingConn) Read(b []byte) (int, error) {
	defer longwait.For(c.server)()
	return c.socket.Read(b)
}

// A dialer makes connections that report a silent server. The queue's LISTEN is no long wait, since River pings every 5 s.
type dialer net.Dialer

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := (*net.Dialer)(d).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return reportingConn{c.(socket), "the database at " + address + "; it may be busy, or another transaction may hold a lock"}, nil
}
