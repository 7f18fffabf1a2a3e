package osutil

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// podHostsHeader begins /etc/hosts in a pod with a network of its own. With hostNetwork, the kubelet writes another.
const podHostsHeader = "# Kubernetes-managed hosts file.\n"

// carrierNAT is the shared address space of RFC 6598, from which some clouds give pods their addresses.
var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// MayBeExposed reports whether strangers may reach a listener. A machine's private address does not rule
// that out, since clouds forward public addresses to private ones. Only loopback does, and a pod's
// private network, which the kubelet's probes must use.
func MayBeExposed(addr *net.TCPAddr) bool {
	if addr.IP.IsLoopback() {
		return false
	}

	hosts, err := os.ReadFile("/etc/hosts")
	if err != nil {
		return true
	}
	own, err := net.InterfaceAddrs()
	return err != nil || !isPrivatePod(string(hosts), own)
}

// isPrivatePod reports whether /etc/hosts and the interfaces' addresses are those of a pod without a public address.
func isPrivatePod(hosts string, own []net.Addr) bool {
	return strings.HasPrefix(hosts, podHostsHeader) && !slices.ContainsFunc(own, isPublic)
}

func isPublic(own net.Addr) bool {
	network, isIP := own.(*net.IPNet)
	if !isIP {
		return false
	}

	addr, _ := netip.AddrFromSlice(network.IP) // an invalid one is not global
	addr = addr.Unmap()
	return addr.IsGlobalUnicast() && !addr.IsPrivate() && !carrierNAT.Contains(addr)
}
