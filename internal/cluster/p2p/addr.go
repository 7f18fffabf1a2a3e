package p2p

import (
	"errors"
	"fmt"
	"net"
	"slices"

	ma "github.com/multiformats/go-multiaddr"
)

// CheckAddrs checks that all addresses are multiaddrs without an identity, and that at
// least one has a transport that is in use. So mistakes are found before a host starts.
func CheckAddrs(addrs []string, useQUIC bool) error {
	if _, err := parseAddrs(addrs, useQUIC); err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return nil
}

func parseAddrs(addrs []string, useQUIC bool) (list []ma.Multiaddr, err error) {
	usable := false
	for _, a := range addrs {
		m, err := ma.NewMultiaddr(a)
		if err != nil {
			return nil, fmt.Errorf("address %q is not a multiaddr such as /dns4/n1.example/tcp/7700: %w", a, err)
		}
		if _, err := m.ValueForProtocol(ma.P_P2P); err == nil {
			return nil, fmt.Errorf("address %q must not contain /p2p", a)
		}
		_, last := ma.SplitLast(m)
		usable = usable || last.Code() == ma.P_TCP || last.Code() == ma.P_QUIC_V1 && useQUIC
		list = append(list, m)
	}
	if !usable {
		return nil, errors.New("no address for an enabled transport: /tcp/PORT, or /udp/PORT/quic-v1 with quic: true")
	}
	return list, nil
}

// ListenAddrs returns the addresses on which a host must listen so that others reach it
// at addrs. For a host name it returns all addresses of the machine, since many machines
// resolve their own name to loopback.
func ListenAddrs(addrs []string) (listen []string) {
	for _, a := range addrs {
		for _, l := range listenAddrs(a) {
			if !slices.Contains(listen, l) {
				listen = append(listen, l)
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(listen), func(l string) bool { return covered(l, listen) })
}

const all4, all6 = "/ip4/0.0.0.0", "/ip6/::"

// covered reports whether listen has the same port on all addresses of the machine. Then
// the system refuses to listen on the single address too.
func covered(addr string, listen []string) bool {
	m, err := ma.NewMultiaddr(addr)
	if err != nil {
		return false
	}
	first, rest := ma.SplitFirst(m)
	all := map[int]string{ma.P_IP4: all4, ma.P_IP6: all6}[first.Code()]
	return all != "" && addr != all+rest.String() && slices.Contains(listen, all+rest.String())
}

func listenAddrs(addr string) []string {
	m, err := ma.NewMultiaddr(addr)
	if err != nil {
		return []string{addr} // New will return an error that says what is wrong
	}
	first, rest := ma.SplitFirst(m)
	switch first.Code() {
	case ma.P_DNS4:
		return []string{all4 + rest.String()}
	case ma.P_DNS6:
		return []string{all6 + rest.String()}
	case ma.P_DNS:
		if !hasIPv6() {
			return []string{all4 + rest.String()}
		}
		return []string{all4 + rest.String(), all6 + rest.String()}
	}
	return []string{addr}
}

// hasIPv6 reports whether this machine can listen on IPv6 addresses. Many containers
// cannot.
func hasIPv6() bool {
	l, err := net.Listen("tcp6", "[::]:0")
	if err == nil {
		l.Close()
	}
	return err == nil
}
