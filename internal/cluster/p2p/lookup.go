package p2p

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// repeatEvery is the time after which a query without a response is sent again.
	repeatEvery = time.Second
	// repeatLimit ends the later repeats of a query, so that a silent server does not pile up sockets.
	repeatLimit = 4 * time.Second
)

// A query asks for one family of a name's addresses, since some name servers drop those for the other.
type query struct{ family, host string }

// A record has the last addresses that a query has found, and the error of its last lookup.
type record struct {
	ips []net.IP
	err error
}

// lookUp asks the system's resolver, which by default waits 5 s for each name server. Until that lookup ends,
// it repeats the query every second, to each server in turn. So a lost query or a silent server costs a second.
func lookUp(ctx context.Context, q query) record {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	first := make(chan record, 1)
	report := func(found record) {
		select {
		case first <- found:
		default:
		}
	}

	var awaited atomic.Value // the server that the system's resolver has asked last
	go func() {
		report(q.ask(ctx, func(ctx context.Context, network, server string) (net.Conn, error) {
			awaited.Store(server)
			return new(net.Dialer).DialContext(ctx, network, server)
		}))
	}()

	for turn := 1; ; turn++ {
		select {
		case found := <-first:
			return found
		case <-time.After(repeatEvery):
		}
		silent, _ := awaited.Load().(string)
		go func() {
			// A failure does not count, since a later server may not know the names that the first one does.
			if found := q.repeat(ctx, silent, turn); found.err == nil {
				report(found)
			}
		}()
	}
}

// ask runs one lookup of the system's resolver, which connects to name servers with dial.
func (q query) ask(ctx context.Context, dial func(ctx context.Context, network, server string) (net.Conn, error)) record {
	system := net.Resolver{Dial: dial}
	ips, err := system.LookupIP(ctx, q.family, q.host)
	return record{ips, err}
}

// repeat asks the server that comes turn places after the silent one, and if that fails, the others in order.
func (q query) repeat(ctx context.Context, silent string, turn int) record {
	servers, found := q.servers(ctx)
	if turn > len(servers) { // earlier turns still await a slow response of each server
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, repeatLimit)
		defer cancel()
	}

	start := slices.Index(servers, silent) + turn
	for i := range servers {
		found = q.askOnly(ctx, servers[(start+i)%len(servers)])
		if found.err == nil {
			break
		}
	}
	return found
}

// servers returns the system's name servers in their order. Package net does not show them, so it
// runs a lookup in which every connection fails. Where a library of the system makes the connections,
// as on macOS, the list is empty, and that lookup's result is genuine.
func (q query) servers(ctx context.Context) ([]string, record) {
	var mu sync.Mutex
	var servers []string
	found := q.ask(ctx, func(_ context.Context, _, server string) (net.Conn, error) {
		mu.Lock()
		defer mu.Unlock()
		if !slices.Contains(servers, server) {
			servers = append(servers, server)
		}
		return nil, errors.ErrUnsupported
	})

	mu.Lock()
	defer mu.Unlock()
	return servers, found
}

// askOnly sends all queries of a lookup to one server. There is one for each search domain.
func (q query) askOnly(ctx context.Context, server string) record {
	return q.ask(ctx, func(dialing context.Context, network, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(dialing, network, server)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() }) // package net would wait for its deadline

		if udp, ok := conn.(*net.UDPConn); ok {
			return patientConn{udp}, nil
		}
		return conn, nil
	})
}

// A patientConn accepts a response that comes during what would be the second attempt, as glibc does.
type patientConn struct{ *net.UDPConn }

func (c patientConn) SetDeadline(t time.Time) error {
	return c.UDPConn.SetDeadline(t.Add(time.Until(t)))
}
