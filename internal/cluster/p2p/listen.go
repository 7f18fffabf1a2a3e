package p2p

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"

	ma "github.com/multiformats/go-multiaddr"
)

// SetListen makes the host listen on exactly these multiaddrs. Established TCP connections
// stay open. New addresses are opened before old ones are closed, so on an error nothing
// changes.
func (h *Host) SetListen(addrs []string) error {
	h.reconfigure.Lock()
	defer h.reconfigure.Unlock()
	previous := slices.Collect(maps.Keys(h.listening))
	for _, a := range addrs {
		if slices.Contains(previous, a) {
			continue
		}
		if err := h.listen(a); err != nil {
			h.keepListeners(previous)
			return err
		}
	}
	h.keepListeners(addrs)
	return nil
}

func (h *Host) keepListeners(addrs []string) {
	for a, bound := range h.listening {
		if !slices.Contains(addrs, a) {
			h.swarm.ListenClose(bound...)
			delete(h.listening, a)
		}
	}
}

func (h *Host) listen(a string) error {
	m, err := ma.NewMultiaddr(a)
	if err != nil {
		return fmt.Errorf("%w: listen address %q: %w", ErrConfig, a, err)
	}
	before := h.swarm.ListenAddresses()
	switch err := h.swarm.AddListenAddr(m); {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("p2p: listen on %s: %w; another program has the port: stop it, or set listen in node.yaml", a, err)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("p2p: listen on %s: %w; this machine has no such address: behind NAT, set listen in node.yaml to one that it has", a, err)
	case err != nil:
		return fmt.Errorf("p2p: listen on %s: %w", a, err)
	}
	for _, bound := range h.swarm.ListenAddresses() { // differs from m if the port is 0
		if !ma.Contains(before, bound) {
			h.listening[a] = append(h.listening[a], bound)
		}
	}
	return nil
}
