package agent

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"golang.org/x/time/rate"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/migrate"
	"github.com/tae/tae/internal/agent/transit"
	"github.com/tae/tae/internal/cluster/rights"
)

// errVault is any failure of a request to Vault. None of them is the caller's fault, not even
// Vault's 403, which is about the agent's token.
var errVault = errors.New("the value needs Vault, which is unavailable")

// errForwardedTwice refuses to pass on a request that another agent has passed on.
var errForwardedTwice = fmt.Errorf("%w: the address that was given as Vault's leads to an agent; check VAULT_ADDR", errVault)

// vaultUse is what the agent remembers of one keyset for the values that it passes to Vault.
type vaultUse struct {
	permits  map[string]*permit // by right; the map does not change
	reminder rate.Sometimes
}

// SetVault makes the agent pass Vault's own ciphertexts to Vault. Requests in flight finish
// with the previous one.
func (a *Agent) SetVault(f *migrate.Forwarder) { a.vault.Store(f) }

// forwards reports whether items of such a request may be for Vault.
func (a *Agent) forwards(v verb) bool {
	if v == encrypting {
		return a.cfg.VaultEncrypts
	}
	return a.vault.Load() != nil
}

// vaultRights are the rights that the nodes would require if they did the work.
var vaultRights = map[migrate.Operation]string{migrate.Encrypt: rights.Encrypt, migrate.Decrypt: rights.Decrypt, migrate.Rewrap: rights.Rotate}

// forward gives each item of r that is for Vault its result or error. It returns their number.
func (a *Agent) forward(ctx context.Context, v verb, c *call, k *client.Keyset, r *request) int {
	var items []*item
	var list []migrate.Item
	for i := range r.items {
		if it := &r.items[i]; it.foreign != nil && it.err == nil {
			items, list = append(items, it), append(list, *it.foreign)
		}
	}
	if len(items) == 0 {
		return 0
	}
	op := migrate.Operation(v)
	converts := v == rewrapping && !a.cfg.VaultEncrypts
	if converts {
		op = migrate.Decrypt
	}
	results, err := a.askVault(ctx, op, c, k, list)
	for i, it := range items {
		if it.err = err; err == nil {
			it.result, it.version, it.err = results[i].Data, results[i].Version, results[i].Err
		}
	}
	if converts {
		convert(ctx, k, items)
	}
	return len(results)
}

// vaultDataKey has Vault encrypt a new key. Vault's own datakey path would ignore the associated data.
func (a *Agent) vaultDataKey(ctx context.Context, c *call, k *client.Keyset, want *dataKeyRequest) answer {
	key := *want.foreign
	key.Data = make([]byte, want.size)
	defer clear(key.Data)
	rand.Read(key.Data)
	results, err := a.askVault(ctx, migrate.Encrypt, c, k, []migrate.Item{key})
	if err == nil {
		err = results[0].Err
	}
	if err != nil {
		return answer{keyset: c.PathValue("name"), vault: len(results), err: err}
	}
	ans := want.answer(c, key.Data, results[0].Data, results[0].Version)
	ans.vault = 1
	return ans
}

func (a *Agent) askVault(ctx context.Context, op migrate.Operation, c *call, k *client.Keyset, list []migrate.Item) ([]migrate.Result, error) {
	if c.Header.Get(migrate.ForwardedHeader) != "" {
		return nil, errForwardedTwice
	}
	// A Vault that hangs must not take the places of requests that do not need it.
	if err := c.exchange(ctx, places, vaultPlaces); err != nil {
		return nil, err
	}
	name := c.PathValue("name")
	use := a.vaultUseOf(name)
	right := vaultRights[op]
	if err := use.permits[right].check(ctx, func(ctx context.Context) error { return a.hasRight(ctx, k, k.Name(), right) }); err != nil {
		return nil, err
	}
	results := a.vault.Load().Apply(ctx, op, name, list)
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
	if !a.cfg.VaultEncrypts { // otherwise all values are expected to be Vault's
		use.reminder.Do(func() { a.log.Warn("values that only Vault can decrypt are still in use", "keyset", name) })
	}
	if outage != nil {
		a.vaultFaults.Do(func() { a.log.Warn("a request to Vault failed", "keyset", name, "error", outage) })
	}
	return results, nil
}

func (a *Agent) vaultUseOf(keyset string) *vaultUse {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.vaultUses[keyset] == nil {
		use := &vaultUse{permits: map[string]*permit{}, reminder: rate.Sometimes{Interval: time.Minute}}
		for _, right := range rights.All {
			use.permits[right] = new(permit)
		}
		a.vaultUses[keyset] = use
	}
	return a.vaultUses[keyset]
}

// convert replaces the plaintexts of items, from Vault or another keyset, with objects. As in any
// rewrap, the caller will discard the old value, so the encryption is cross-checked.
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
