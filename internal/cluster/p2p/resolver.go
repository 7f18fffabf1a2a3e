package p2p

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
)

// systemResolver asks the system's name servers, and the next one when one has been silent for
// so long. By default that takes 5 s, and a dial would be over.
func systemResolver(patience time.Duration) *madns.Resolver {
	r, err := madns.NewResolver(madns.WithDefaultResolver(&net.Resolver{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		if udp, ok := c.(*net.UDPConn); ok {
			return impatientConn{udp, patience}, err
		}
		return c, err
	}}))
	if err != nil {
		panic("internal error: " + err.Error())
	}
	return r
}

// An impatientConn is a connection to one name server.
type impatientConn struct {
	*net.UDPConn
	patience time.Duration
}

func (c impatientConn) SetDeadline(t time.Time) error {
	if soon := time.Now().Add(c.patience); t.After(soon) {
		t = soon
	}
	return c.UDPConn.SetDeadline(t)
}

// A quickResolver gives up on names when their server is silent. libp2p dials no address of a
// node before it has looked up all its names, one after the other, so such a server would
// hide the addresses that need none. One lookup has half of the time of a dial; those that
// follow on one that was in vain have a tenth of it together, if they are five or fewer.
type quickResolver struct {
	network.MultiaddrDNSResolver
	dial   time.Duration
	silent atomic.Pointer[time.Time] // when a lookup with half of the time was last in vain
}

func (r *quickResolver) ResolveDNSComponent(ctx context.Context, addr ma.Multiaddr, most int) ([]ma.Multiaddr, error) {
	limit := r.dial / 2
	last := r.silent.Load()
	short := last != nil && time.Since(*last) < r.dial
	if short {
		limit = r.dial / 50
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	found, err := r.MultiaddrDNSResolver.ResolveDNSComponent(ctx, addr, most)
	// A short lookup in vain says nothing: if it counted, a server that is slower than that
	// would never get more time again.
	if now := time.Now(); !short && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		r.silent.Store(&now)
	}
	return found, err
}
