package p2p

import (
	"context"
	"testing"

	ma "github.com/multiformats/go-multiaddr"
)

func TestCallerIP(t *testing.T) {
	for remote, want := range map[string]string{
		"/ip4/192.0.2.7/tcp/7000":               "192.0.2.7",
		"/ip4/192.0.2.7/udp/7000/quic-v1":       "192.0.2.7",
		"/ip6/::ffff:192.0.2.7/tcp/7000":        "192.0.2.7",
		"/ip6/2001:DB8:0:0::7/udp/7000/quic-v1": "2001:db8::7",
		"/ip6zone/eth0/ip6/fe80::7/tcp/7000":    "fe80::7",
		"/unix/socket":                          "",
	} {
		request := &requestContext{stream: withCallerIP(t.Context(), ma.StringCast(remote))}
		var got string
		if allocations := testing.AllocsPerRun(100, func() { got = CallerIP(request) }); got != want || allocations > 0 {
			t.Errorf("%s: got %q with %v allocations, want %q with none", remote, got, allocations, want)
		}
	}
	c := newCluster(t, 2, 1, func(ctx context.Context, _ Caller, _ []byte) []byte { return []byte(CallerIP(ctx)) }, nil)
	if got, err := c.client(0, nil).Call(within(t, limit), 1, []byte("x")); err != nil || string(got) != "127.0.0.1" {
		t.Errorf("the handler got %q, %v", got, err)
	}
}
