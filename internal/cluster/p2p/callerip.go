package p2p

import (
	"context"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

type callerIPKey struct{}

// withCallerIP formats the address once for all requests of a stream.
func withCallerIP(ctx context.Context, remote ma.Multiaddr) context.Context {
	ip, err := manet.ToIP(remote)
	if err != nil {
		return ctx
	}
	return context.WithValue(ctx, callerIPKey{}, ip.String())
}

// CallerIP returns the IP address from which the caller of a handler has connected. For any other
// context it is empty.
func CallerIP(ctx context.Context) string {
	ip, _ := ctx.Value(callerIPKey{}).(string)
	return ip
}
