package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/time/rate"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/migrate"
	"github.com/tae/tae/internal/agent/transit"
)

// errVault is any failure of a request to Vault. None of them is the caller's fault, not even
// Vault's 403, which is about the agent's token.
var errVault = errors.New("the value needs Vault, which is unavailable")

// vaultUse is what the agent remembers of one keyset for the values that it passes to Vault.
type vaultUse struct {
	permit   permit
	reminder rate.Sometimes
}

// SetVault makes the agent pass Vault's own ciphertexts to Vault. Requests in flight finish
// with the previous one.
func (a *Agent) SetVault(f *migrate.Forwarder) { a.vault.Store(f) }

// forward gives each of Vault's ciphertexts in r its result or error. It returns their number.
func (a *Agent) forward(ctx context.Context, v verb, c *call, k *client.Keyset, r *request) int {
	var items []*item
	var list []migrate.Ciphertext
	for i := range r.items {
		if it := &r.items[i]; it.foreign != nil && it.err == nil {
			items, list = append(items, it), append(list, *it.foreign)
		}
	}
	if len(items) == 0 {
		return 0
	}
	results, err := a.askVault(ctx, c, k, list)
	for i, it := range items {
		if it.err = err; err == nil {
			it.result, it.err = results[i].Data, results[i].Err
		}
	}
	if v == rewrapping {
		convert(ctx, k, items)
	}
	return len(results)
}

func (a *Agent) askVault(ctx context.Context, c *call, k *client.Keyset, list []migrate.Ciphertext) ([]client.Result, error) {
	if c.Header.Get(migrate.ForwardedHeader) != "" {
		return nil, fmt.Errorf("%w: the address that was given as Vault's leads to an agent; check VAULT_ADDR", errVault)
	}
	// A Vault that hangs must not take the places of requests that do not need it.
	if err := c.exchange(ctx, places, vaultPlaces); err != nil {
		return nil, err
	}
	name := c.PathValue("name")
	use := a.vaultUseOf(name)
	if err := use.permit.check(ctx, func(ctx context.Context) error { return a.mayDecrypt(ctx, k, name) }); err != nil {
		return nil, err
	}
	results := a.vault.Load().Decrypt(ctx, name, list)
	var outage error
	for i := range results {
		r, status := &results[i], 0
		if errors.Is(r.Err, migrate.ErrRejected) {
			r.Err = invalid(r.Err)
		} else if r.Err != nil {
			if outage == nil {
				outage = fmt.Errorf("%w: %w", errVault, r.Err)
			}
			r.Err = outage
		}
		if r.Err != nil {
			status = statusOf(r.Err)
		}
		a.metrics.NoteVault(name, resultOf(status))
	}
	use.reminder.Do(func() { a.log.Warn("values that only Vault can decrypt are still in use", "keyset", name) })
	if outage != nil {
		a.vaultFaults.Do(func() { a.log.Warn("a request to Vault failed", "keyset", name, "error", outage) })
	}
	return results, nil
}

func (a *Agent) vaultUseOf(keyset string) *vaultUse {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.vaultUses[keyset] == nil {
		a.vaultUses[keyset] = &vaultUse{reminder: rate.Sometimes{Interval: time.Minute}}
	}
	return a.vaultUses[keyset]
}

// convert replaces the plaintexts that Vault returned with objects. As in any rewrap, the caller
// will discard the old value, so the encryption is cross-checked.
func convert(ctx context.Context, k *client.Keyset, items []*item) {
	var opened []*item
	var plain []client.Item
	for _, it := range items {
		if it.err == nil {
			opened, plain = append(opened, it), append(plain, client.Item{Data: it.result, AAD: it.aad})
		}
	}
	results, err := encrypting.apply(ctx, k.CrossChecked(), plain)
	for i, it := range opened {
		clear(it.result)
		if it.result, it.err = nil, err; err == nil {
			it.result, it.err = results[i].Data, results[i].Err
		}
		if it.err == nil {
			it.version, it.err = transit.Version(it.result)
		}
	}
}
