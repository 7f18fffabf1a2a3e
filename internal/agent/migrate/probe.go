package migrate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// probeWait bounds a probe, which must not hold up a run that may not need Vault.
const probeWait = 5 * time.Second

// ErrOutage marks a failed probe that would have failed for any key.
var ErrOutage = errors.New("no service from Vault")

// probeCiphertext is well-formed and decrypts under no key. Vault reports that for the item,
// but only once it has accepted the token and found the mount and the key.
var probeCiphertext = "vault:v1:" + strings.Repeat("A", 40)

// Probe tries the configured key once, without any of the user's data. The error says why no
// value could be decrypted now; the warnings are about a key that works.
func (v *Vault) Probe(ctx context.Context) (warnings []error, err error) {
	return v.probe(ctx, v.cfg.Key, false)
}

// requireKey fails unless Vault has the configured key. An encryption creates a missing key if the token may,
// so a misspelled name would otherwise pass every test, and the application could not read the result.
func (v *Vault) requireKey(ctx context.Context) error {
	_, err := v.applyBatch(ctx, Decrypt, v.cfg.Key, []Item{{Data: []byte(probeCiphertext)}})
	return err
}

func (v *Vault) probe(ctx context.Context, key string, encrypts bool) (warnings []error, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	if _, err := v.try(ctx, Decrypt, key, Item{Data: []byte(probeCiphertext)}); err != nil {
		return nil, err
	}
	convergent := v.readsAsConvergent(ctx, key)
	// The key exists, so this cannot create it, as an encryption does with the create capability.
	if encrypts {
		empty := Item{Binding: Binding{Context: []byte("tae probe")}}
		results, err := v.try(ctx, Encrypt, key, empty, empty)
		if err != nil {
			warnings = append(warnings, err)
		} else if first := results[0].Ciphertext; first != "" && first == results[1].Ciphertext {
			convergent = true
		}
	}
	if convergent {
		warnings = append(warnings, fmt.Errorf("the Vault key %s is convergent, but tae's ciphertexts are random: a lookup by ciphertext "+
			"will find none of them, and a unique constraint will admit duplicates; move such lookups to an index first (docs/columns.md)", key))
	}
	return warnings, nil
}

// try is applyBatch without retries.
func (v *Vault) try(ctx context.Context, op Operation, key string, batch ...Item) ([]vaultResult, error) {
	request := batchRequest(op, key, batch)
	response, transient, err := v.send(ctx, request)
	if err == nil {
		err = checkOrder(response.Data.Results, len(batch))
	}
	switch {
	case transient:
		return nil, fmt.Errorf("%w: %w", ErrOutage, v.failure(op, request, err))
	case err != nil:
		return nil, v.failure(op, request, err)
	}
	return response.Data.Results, nil
}

// readsAsConvergent ignores errors, since a token need not be allowed to read the key. So a
// refusal is no reason to read the token's file again, which blocks if that is a FIFO.
func (v *Vault) readsAsConvergent(ctx context.Context, key string) bool {
	response, _, err := v.sendAs(ctx, vaultRequest{method: http.MethodGet, path: "keys/" + key}, v.token.Load())
	return err == nil && response.Data.Convergent
}
