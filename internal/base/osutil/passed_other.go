//go:build !unix

package osutil

import "net"

// PassedListeners returns none, since this system has no socket activation.
func PassedListeners() (listeners []net.Listener, others int, err error) { return nil, 0, nil }
