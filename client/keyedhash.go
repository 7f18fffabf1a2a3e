package client

import "github.com/tae/tae/internal/crypto/labelhash"

// keyedHash implements inner.Client.KeyedHash.
func (c *Client) keyedHash(label string) labelhash.Hash {
	seed := c.opts.private().Seed()
	defer clear(seed)
	return labelhash.Keyed(seed, label)
}
