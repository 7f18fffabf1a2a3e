package agent

import (
	"errors"
	"fmt"
	"net"

	"github.com/tae/tae/internal/cluster/config"
)

// ListenLoopback opens a TCP port that only this machine reaches. Other addresses are
// refused, so that plaintext stays on the machine.
func ListenLoopback(addr string) (net.Listener, error) {
	if _, _, err := splitLoopback(addr); err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	if a, ok := l.Addr().(*net.TCPAddr); !ok || !a.IP.IsLoopback() {
		return nil, errors.Join(fmt.Errorf("%w: %s does not resolve to loopback", config.ErrConfig, addr), l.Close())
	}
	return l, nil
}

// splitLoopback refuses an address whose host is neither localhost nor an IP address of loopback.
func splitLoopback(addr string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(addr)
	if err != nil {
		return "", "", fmt.Errorf("%w: %q is not an address such as 127.0.0.1:8200", config.ErrConfig, addr)
	}
	if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return "", "", fmt.Errorf("%w: %s is not a loopback address; the agent serves only the local machine", config.ErrConfig, addr)
	}
	return host, port, nil
}
