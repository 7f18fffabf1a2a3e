package ope

import "sync/atomic"

// cacheNodes bounds a cache to 3 MiB.
const cacheNodes = 1 << 17

// A cache remembers the top of the tree of intervals, since sampling dominates the cost.
// Each encryption adds at most one node, so the tree grows where values are frequent.
type cache struct {
	root  link
	added atomic.Uint32
}

type link = atomic.Pointer[node]

// A node holds the draw of an interval. After a limb's last interval, next[0] leads to the
// following limb.
type node struct {
	draw uint64
	next [2]link
}

// add empties a full cache, which then follows values that drift, such as timestamps.
func (c *cache) add(at *link, draw uint64) {
	at.CompareAndSwap(nil, &node{draw: draw})
	if c.added.Add(1)%cacheNodes == 0 {
		c.root.Store(nil)
	}
}

// encryptLimb follows the cache from at, and returns the place of the next limb in it. Both
// are nil outside the cache.
func (c *Cipher) encryptLimb(at *link, prefix []byte, value uint64) (point uint64, next *link) {
	v := limbSpace
	for at != nil {
		n := at.Load()
		if n == nil {
			break
		}
		if v.values == 1 {
			return n.draw, &n.next[0]
		}
		lower, upper := v.split(n.draw)
		if v, at = upper, &n.next[1]; value < upper.firstValue {
			v, at = lower, &n.next[0]
		}
	}
	coins := c.tape(prefix)
	switch {
	case at == nil:
	case v.values == 1:
		c.cache.add(at, v.point(coins))
	default:
		lower, _ := v.halves(coins)
		c.cache.add(at, lower.values)
	}
	return v.encrypt(coins, value), nil
}
