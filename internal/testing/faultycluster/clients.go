package faultycluster

import (
	"crypto/ed25519"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

// SetClients replaces the clients that the node with this index accepts.
func (c *Cluster) SetClients(t testing.TB, node int, keys ...ed25519.PublicKey) {
	must.Succeed(t, c.hosts[node-1].SetClients(keys))
}
