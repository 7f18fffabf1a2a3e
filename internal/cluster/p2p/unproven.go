package p2p

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// handshakes is the largest number of connections whose peers have not proven their
// identity yet. Anybody can open such a connection and keep it until its time is over.
// There are so many places that idle strangers do not keep configured peers out, and one
// address can take at most perAddress of them.
const (
	handshakes = 2048
	perAddress = handshakes / 4
)

// unproven counts, by address, the handshakes that have begun and not succeeded. A failed
// handshake counts until its time is over, so that nobody gains anything by failing
// quickly. Safe for concurrent use.
type unproven struct {
	limit int
	span  time.Duration // the time that a handshake may take

	mu    sync.Mutex
	begun map[netip.Prefix][]handshake
	count int // of all addresses
	swept time.Time
}

// A handshake is not identified by its source, since QUIC allows many from one port.
type handshake struct {
	from netip.AddrPort
	ends time.Time
}

func newUnproven(limit int, span time.Duration) *unproven {
	return &unproven{limit: limit, span: span, begun: map[netip.Prefix][]handshake{}}
}

// addressOf returns the address of a connection, and the block of addresses that count as
// one. For IPv6 that is a /56, usually the network of one subscriber (RFC 6177).
func addressOf(remote ma.Multiaddr) (whole netip.AddrPort, block netip.Prefix, ok bool) {
	if isQUIC(remote) {
		remote, _ = ma.SplitLast(remote) // manet knows only the UDP address below it
	}
	addr, err := manet.ToNetAddr(remote)
	if err != nil {
		return whole, block, false
	}
	if whole, err = netip.ParseAddrPort(addr.String()); err != nil {
		return whole, block, false
	}
	ip := whole.Addr().Unmap().WithZone("")
	bits := ip.BitLen()
	if ip.Is6() {
		bits = 56
	}
	block, err = ip.Prefix(bits)
	return whole, block, err == nil
}

// begin counts a handshake. It returns false if the address has too many.
func (p *unproven) begin(remote ma.Multiaddr, now time.Time) bool {
	whole, block, ok := addressOf(remote)
	if !ok {
		return true // not an address of TCP or UDP
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.swept) >= p.span {
		p.sweep(now)
	}
	if len(p.begun[block]) >= p.limit {
		p.expire(block, now)
	}
	if len(p.begun[block]) >= p.limit {
		return false
	}
	span := p.span
	if isQUIC(remote) {
		span = max(span, quicHandshakeTimeout)
	}
	p.begun[block] = append(p.begun[block], handshake{whole, now.Add(span)})
	p.count++
	return true
}

// succeed stops counting a handshake that has succeeded.
func (p *unproven) succeed(remote ma.Multiaddr) {
	whole, block, ok := addressOf(remote)
	if !ok {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	list := p.begun[block]
	for i, h := range slices.Backward(list) { // the earlier places of a slow handshake have expired
		if h.from == whole {
			p.begun[block] = slices.Delete(list, i, i+1)
			p.count--
			return
		}
	}
}

// total returns the number of handshakes of all addresses.
func (p *unproven) total() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.count
}

// sweep removes expired handshakes of all addresses. So memory is bounded by the number
// of handshakes that begin within two spans. Callers hold mu.
func (p *unproven) sweep(now time.Time) {
	p.swept = now
	for block := range p.begun {
		p.expire(block, now)
		if len(p.begun[block]) == 0 {
			delete(p.begun, block)
		}
	}
}

func (p *unproven) expire(block netip.Prefix, now time.Time) {
	list := p.begun[block]
	p.begun[block] = slices.DeleteFunc(list, func(h handshake) bool { return !now.Before(h.ends) })
	p.count -= len(list) - len(p.begun[block])
}
