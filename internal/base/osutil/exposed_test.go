package osutil

import (
	"net"
	"testing"
)

func TestLoopbackIsNotExposed(t *testing.T) {
	for _, ip := range []string{"127.0.0.1", "::1"} {
		if MayBeExposed(&net.TCPAddr{IP: net.ParseIP(ip)}) {
			t.Errorf("%s counts as exposed", ip)
		}
	}
}

func TestIsPrivatePod(t *testing.T) {
	const (
		machine     = "127.0.0.1\tlocalhost\n"
		pod         = "# Kubernetes-managed hosts file.\n" + machine
		hostNetwork = "# Kubernetes-managed hosts file (host network).\n" + machine
	)
	for name, c := range map[string]struct {
		hosts, ip string
		want      bool
	}{
		"a machine behind a cloud's NAT":   {machine, "172.31.0.7", false},
		"a pod in such a host's network":   {hostNetwork, "172.31.0.7", false},
		"a pod":                            {pod, "10.244.0.7", true},
		"a pod with a shared address":      {pod, "100.64.0.1", true},
		"a pod with a local IPv6 address":  {pod, "fd00::1", true},
		"a pod with a public address":      {pod, "100.128.0.1", false},
		"a pod with a global IPv6 address": {pod, "2001:db8::1", false},
	} {
		var own []net.Addr
		for _, ip := range []string{"127.0.0.1", "fe80::1", c.ip} {
			own = append(own, &net.IPNet{IP: net.ParseIP(ip)})
		}
		if got := isPrivatePod(c.hosts, own); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
