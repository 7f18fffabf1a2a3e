// Package liveclient lets a server replace its client, and so its key, without failing a request.
package liveclient

import (
	"context"
	"sync"

	"github.com/tae/tae/client"
)

// A Holder owns a server's current client. It is safe for concurrent use.
type Holder struct {
	reloading sync.Mutex // serializes Reload and Close

	mu      sync.RWMutex
	current *generation
}

type generation struct {
	client *client.Client
	users  sync.WaitGroup
}

// New takes ownership of c.
func New(c *client.Client) *Holder { return &Holder{current: &generation{client: c}} }

// Acquire returns the current client. Reload closes neither it nor a later one before release is called.
func (h *Holder) Acquire() (c *client.Client, release func()) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	h.current.users.Add(1)
	return h.current.client, h.current.users.Done
}

// Current returns the current client to a caller that is between Acquire and release.
func (h *Holder) Current() *client.Client {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.current.client
}

// Reload switches to the result of client.Client.Reload. On an error the client stays.
func (h *Holder) Reload(ctx context.Context) error {
	h.reloading.Lock()
	defer h.reloading.Unlock()
	old := h.current
	c, err := old.client.Reload(ctx)
	if err != nil || c == old.client {
		return err
	}
	next := &generation{client: c}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.current = next
	next.users.Go(func() {
		old.users.Wait()
		_ = old.client.Close()
	})
	return nil
}

// Close closes the current client. A replaced one closes with its last release.
func (h *Holder) Close() error {
	h.reloading.Lock()
	defer h.reloading.Unlock()
	return h.current.client.Close()
}
