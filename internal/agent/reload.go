package agent

import (
	"context"
	"crypto/tls"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/secret"
)

// client returns the current client, which a request must not keep beyond its end.
func (a *Agent) client() *client.Client { return a.live.Current() }

// ReloadClient reads the client's files again. Requests in flight finish with the previous key.
func (a *Agent) ReloadClient(ctx context.Context) error { return a.live.Reload(ctx) }

// Close closes the agent's client.
func (a *Agent) Close() error { return a.live.Close() }

// SetToken replaces the token of the listeners that have one, also for open connections.
func (a *Agent) SetToken(token secret.Bytes) { a.token.Store(&token) }

// SetTLS replaces the configuration of the TLS listeners, for new connections.
func (a *Agent) SetTLS(c *tls.Config) { a.tls.Store(c) }

func (a *Agent) reloadableTLS(initial *tls.Config) *tls.Config {
	c := initial.Clone()
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return a.tls.Load(), nil } // nil selects c
	return c
}
