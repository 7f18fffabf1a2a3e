package p2p

import (
	"crypto/tls"
	"fmt"
	"net"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/quic-go/quic-go"
)

// An Exchange names the key exchange of a connection: a TLS group such as X25519, or Noise.
type Exchange string

const (
	// PostQuantum is the only exchange that keeps recorded traffic from a quantum computer.
	PostQuantum Exchange = "X25519MLKEM768"
	// Noise is the handshake of releases 0.1.0 and 0.2.0 over TCP.
	Noise Exchange = "Noise-X25519"
)

// Remedy says how a peer that negotiates e gets to PostQuantum.
func (e Exchange) Remedy() string {
	if e == Noise {
		return "upgrade the peer; if it is up to date, something on the network is forcing a downgrade"
	}
	return "ML-KEM is turned off at one end: remove tlsmlkem=0 from GODEBUG"
}

func (e Exchange) refusal() error {
	return fmt.Errorf("require_post_quantum is set here, but the connection uses %s; %s", e, e.Remedy())
}

// admits reports whether a connection with this exchange may carry a stream. It judges what
// was negotiated rather than what is offered, which GODEBUG changes in silence. Noise stays
// on offer, so that the refusal can name the peer and the reason.
func (c *Config) admits(e Exchange) bool { return e == PostQuantum || !c.RequirePostQuantum }

func exchangeOf(conn network.Conn) Exchange {
	var q *quic.Conn
	if conn.As(&q) {
		return Exchange(q.ConnectionState().TLS.CurveID.String())
	}
	var state tls.ConnectionState
	if conn.As(&state) {
		return Exchange(state.CurveID.String())
	}
	return Noise
}

// statefulMuxer makes the TLS state and the meter of a TCP connection available through
// Conn.As, which reaches only as far as the multiplexer.
type statefulMuxer struct{ network.Multiplexer }

func (m statefulMuxer) NewConn(conn net.Conn, server bool, scope network.PeerScope) (network.MuxedConn, error) {
	metered := &meteredConn{Conn: conn}
	muxed, err := m.Multiplexer.NewConn(metered, server, scope)
	if err != nil {
		return nil, err
	}
	return statefulConn{muxed, metered}, nil
}

type statefulConn struct {
	network.MuxedConn
	metered *meteredConn
}

func (c statefulConn) As(target any) bool {
	switch target := target.(type) {
	case **meteredConn:
		*target = c.metered
		return true
	case *tls.ConnectionState:
		secured, ok := c.metered.Conn.(*tlsConn)
		if ok {
			*target = secured.ConnectionState()
		}
		return ok
	}
	return c.MuxedConn.As(target)
}
