package migrate

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
)

// A Forwarder is the Vault of an agent. A caller waits for each request and has its own
// retries, so it gives up much sooner than a migration. It is safe for concurrent use.
type Forwarder struct{ vault *Vault }

// NewForwarder is NewVault, where c.Key may be empty.
func NewForwarder(c VaultConfig) (*Forwarder, error) {
	v, err := NewVault(c)
	if err != nil {
		return nil, err
	}
	// The second attempt is for a connection that Vault has closed meanwhile.
	v.attempts, v.backoff, v.http.Timeout = 2, 20*time.Millisecond, 5*time.Second
	return &Forwarder{v}, nil
}

// CheckNotAt returns an error that wraps config.ErrConfig if Vault's address leads to a listener.
// A name that does not resolve passes, since Vault may be gone.
func (f *Forwarder) CheckNotAt(ctx context.Context, listener *net.TCPAddr) error {
	u := f.vault.url
	if port, _ := net.LookupPort("tcp", cmp.Or(u.Port(), u.Scheme)); port != listener.Port {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, f.vault.http.Timeout)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", u.Hostname())
	if slices.ContainsFunc(ips, func(ip net.IP) bool { return ip.Equal(listener.IP) || ip.IsUnspecified() }) {
		return fmt.Errorf("%w: VAULT_ADDR is the agent's own address, %s; set it to Vault's in the agent's environment", config.ErrConfig, listener)
	}
	return nil
}

// A Ciphertext is one of Vault's, as an application sent it.
type Ciphertext struct {
	Text []byte
	Binding
}

// Decrypt returns a result for each ciphertext, in order. It uses the configured key or, without
// one, the key with the keyset's name. An error that does not match ErrRejected says nothing
// about its ciphertext.
func (f *Forwarder) Decrypt(ctx context.Context, keyset string, list []Ciphertext) []client.Result {
	results := make([]client.Result, 0, len(list))
	var outage error
	for len(results) < len(list) {
		var batch []*value
		for size, rest := 0, list[len(results):]; len(rest) > 0 && len(batch) < batchItems && size < batchBytes; rest = rest[1:] {
			batch = append(batch, &value{Binding: rest[0].Binding, old: rest[0].Text})
			size += len(rest[0].Text) + len(rest[0].Context) + len(rest[0].AAD)
		}
		if outage == nil {
			outage = f.vault.decryptWith(ctx, cmp.Or(f.vault.cfg.Key, keyset), batch)
		}
		for _, v := range batch {
			if err := cmp.Or(outage, v.err); err != nil {
				v.plaintext.Wipe()
				results = append(results, client.Result{Err: err})
			} else {
				results = append(results, client.Result{Data: v.plaintext.Expose()})
			}
		}
	}
	return results
}
