package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// Multiaddrs returns addrs with each host:port rewritten as a TCP multiaddr. Anything else
// is left for the transport to validate.
func Multiaddrs(addrs []string) (list []string) {
	for _, addr := range addrs {
		list = append(list, multiaddr(strings.TrimSpace(addr)))
	}
	return list
}

func multiaddr(addr string) string {
	host, digits, err := net.SplitHostPort(addr)
	port, portErr := strconv.ParseUint(digits, 10, 16)
	if err != nil || portErr != nil || strings.ContainsAny(host, "/ ,") {
		return addr
	}
	ip, err := netip.ParseAddr(cmp.Or(host, "0.0.0.0"))
	switch {
	case err != nil && strings.Trim(host, "0123456789.") == "": // a mistyped IP address is no host name
		return addr
	case err != nil:
		return fmt.Sprintf("/dns/%s/tcp/%d", host, port)
	case ip.Is4():
		return fmt.Sprintf("/ip4/%s/tcp/%d", ip, port)
	}
	return fmt.Sprintf("/ip6/%s/tcp/%d", ip, port)
}

// Warnings describes addresses that are well formed but probably mistakes, at most one for
// each member.
func (c *Cluster) Warnings() (list []string) {
	owners := map[string]string{}
	for _, m := range c.Members {
		warning := ""
		for _, addr := range m.Addrs {
			owners[addr] = cmp.Or(owners[addr], m.Name)
			switch {
			case strings.HasPrefix(addr, "/ip4/0.0.0.0/"), strings.HasPrefix(addr, "/ip6/::/"):
				warning = fmt.Sprintf("member %s: other hosts cannot connect to %s; list the node's own address, and put the wildcard under listen in node.yaml", m.Name, shorten(addr))
			case strings.HasSuffix(addr, "/tcp/0"):
				warning = fmt.Sprintf("member %s: port 0 in %s cannot be dialed", m.Name, shorten(addr))
			case owners[addr] != m.Name:
				warning = fmt.Sprintf("members %s and %s have the same address %s; only one can listen there", owners[addr], m.Name, shorten(addr))
			}
		}
		if warning != "" {
			list = append(list, warning)
		}
	}
	return list
}
