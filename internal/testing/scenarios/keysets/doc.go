// Package keysets tests the life of a keyset on simulated clusters: key generation, epochs,
// certificates, share backups and the checks at a node's start.
package keysets
