package osutil

import (
	"net"
	"net/netip"
	"slices"
)

// carrierNAT is the shared address space of RFC 6598, from which some clouds give pods their addresses.
var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// ListensPublicly reports whether a listener has an address outside the private ranges. One that
// listens on all addresses has those of this machine, or counts as public if they are unknown.
func ListensPublicly(addr *net.TCPAddr) bool {
	if !addr.IP.IsUnspecified() {
		return isPublic(addr.IP)
	}

	own, err := net.InterfaceAddrs()
	if err != nil {
		return true
	}
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		network, isIP := a.(*net.IPNet)
		return isIP && isPublic(network.IP)
	})
}

func isPublic(ip net.IP) bool {
	addr, _ := netip.AddrFromSlice(ip) // an invalid one is not global
	addr = addr.Unmap()
	return addr.IsGlobalUnicast() && !addr.IsPrivate() && !carrierNAT.Contains(addr)
}
