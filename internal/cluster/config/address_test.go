package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestMultiaddr(t *testing.T) {
	for addr, want := range map[string]string{
		"127.0.0.1:7700":  "/ip4/127.0.0.1/tcp/7700",
		"[::1]:7700":      "/ip6/::1/tcp/7700",
		"n1.example:7700": "/dns/n1.example/tcp/7700",
		":7700":           "/ip4/0.0.0.0/tcp/7700",
	} {
		if got := multiaddr(addr); got != want {
			t.Errorf("%s: %s, want %s", addr, got, want)
		}
	}
	for _, addr := range []string{"/ip6/::1/tcp/1", "n1.example", "n1.example:77000", "127.0.0.256:1", "https://n1.example:1"} {
		if got := multiaddr(addr); got != addr {
			t.Errorf("%s was rewritten to %s", addr, got)
		}
	}
}

func TestClusterAddresses(t *testing.T) {
	withSecond := func(addr string) *Cluster {
		t.Helper()
		const member = "- {index: %d, name: n%[1]d, key: %q, addrs: [%s]}\n"
		c, err := LoadCluster(write(t, "version: 1\ncluster: a\nmembers:\n"+fmt.Sprintf(member, 1, key1, "/ip4/127.0.0.1/tcp/1")+fmt.Sprintf(member, 2, key2, addr)))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	if c := withSecond("127.0.0.1:2"); c.Hash() != withSecond("/ip4/127.0.0.1/tcp/2").Hash() || c.Warnings() != nil {
		t.Errorf("host:port differs from its multiaddr: %+v, %q", c, c.Warnings())
	}
	for addr, want := range map[string]string{"127.0.0.1:1": "n1 and n2 have the same address", "/ip4/0.0.0.0/tcp/2": "wildcard", `"[::]:2"`: "wildcard", "127.0.0.1:0": "port 0"} {
		if got := withSecond(addr).Warnings(); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: %q, want %q", addr, got, want)
		}
	}
}
