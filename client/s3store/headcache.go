package s3store

import (
	"sync"
	"time"
)

const (
	cachedHeads = 384
	// headLifetime is short because If-Match does not notice new tags or metadata.
	headLifetime = 2 * time.Second
)

// A headCache saves a request per object: Rotate opens each once for its header, and soon
// afterwards again to rewrite it.
type headCache struct {
	lifetime time.Duration

	mu    sync.Mutex
	byKey map[string]*head
	keys  [cachedHeads]string // a ring, for eviction
	next  int
}

func (c *headCache) get(key string) *head {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.byKey[key]; h != nil && time.Since(h.fetched) < c.lifetime {
		return h
	}
	return nil
}

func (c *headCache) put(h *head) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byKey == nil {
		c.byKey = map[string]*head{}
	}
	delete(c.byKey, c.keys[c.next])
	c.byKey[h.key], c.keys[c.next] = h, h.key
	c.next = (c.next + 1) % cachedHeads
}

func (c *headCache) forget(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byKey, key)
}

func (c *headCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byKey = nil
}
