package faultycluster

import (
	"crypto/ed25519"
	"testing"
)

// SetClients replaces the clients that the node with this index accepts.
func (c *Cluster) SetClients(t testing.TB, node int, keys ...ed25519.PublicKey) {
	check(t, c.hosts[node-1].SetClients(keys))
}
