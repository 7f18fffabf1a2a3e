package osutil

import (
	"net"
	"testing"
)

func TestListensPublicly(t *testing.T) {
	for ip, want := range map[string]bool{
		"127.0.0.1": false, "::1": false, "10.244.0.7": false, "172.16.0.1": false, "192.168.1.1": false,
		"100.64.0.1": false, "169.254.0.1": false, "fd00::1": false, "fe80::1": false,
		"192.0.2.1": true, "100.128.0.1": true, "172.32.0.1": true, "2001:db8::1": true,
	} {
		if got := ListensPublicly(&net.TCPAddr{IP: net.ParseIP(ip)}); got != want {
			t.Errorf("%s: got %v, want %v", ip, got, want)
		}
	}
}
