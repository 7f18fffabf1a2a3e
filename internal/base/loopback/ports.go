// Package loopback reserves ports for the servers of local clusters and tests.
package loopback

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
)

// FreePorts finds TCP ports of loopback below the range from which the system takes those
// of outgoing connections, so that nothing takes them before the nodes do. Another cluster
// could, which is started at the same time or while a node is stopped. So the UDP ports of
// the same numbers, which nobody needs here, are held until release is called.
func FreePorts(count int) (ports []int, release func(), err error) {
	var held []io.Closer
	release = func() {
		for _, c := range held {
			_ = c.Close()
		}
	}
	for range 1000 {
		port := 20000 + rand.IntN(12000)
		reservation, err := ReservePort(port)
		if err != nil {
			continue
		}
		held = append(held, reservation)
		if ports = append(ports, port); len(ports) == count {
			return ports, release, nil
		}
	}
	release()
	return nil, nil, errors.New("no free ports on loopback")
}

// ReservePort keeps FreePorts from returning a port until the reservation is closed. It fails if
// the port is reserved or in use.
func ReservePort(port int) (reservation io.Closer, err error) {
	addr := fmt.Sprint("127.0.0.1:", port)
	c, err := net.ListenPacket("udp", addr)
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	_ = l.Close()
	return c, nil
}
