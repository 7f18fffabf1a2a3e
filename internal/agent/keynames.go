package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/transit"
	"github.com/tae/tae/internal/base/vaultapi"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/protocol"
)

// A Key says which keysets stand behind a key name, while its values move between them. The
// names are those of keysets, never of other keys.
type Key struct {
	Keyset      string   // encrypts and decrypts
	AlsoDecrypt []string // only decrypt
	// MoveOnRewrap makes rewrap re-encrypt the values of AlsoDecrypt under Keyset.
	MoveOnRewrap bool
}

// checkKeyName accepts the names that callers may use: those of Keys, and those that a keyset can have.
func (c *Config) checkKeyName(name string) error {
	if _, mapped := c.Keys[name]; mapped {
		return nil
	}
	if err := protocol.CheckName(name); err != nil {
		return fmt.Errorf("%w; map any other name with the agent's --key-keysets NAME=KEYSET", err)
	}
	return nil
}

// checkServed is checkKeyName for the names that Keysets covers.
func (c *Config) checkServed(name string) error {
	if err := c.checkKeyName(name); err != nil {
		return err
	}
	if len(c.Keysets) > 0 && !config.AnyCovers(c.Keysets, name) {
		return fmt.Errorf("%w: the agent's --serve does not cover this name", client.ErrUnknownKeyset)
	}
	return nil
}

func (c *Config) checkKeys() error {
	for _, name := range slices.Sorted(maps.Keys(c.Keys)) {
		key := c.Keys[name]
		if !vaultapi.IsKeyName(name) && protocol.CheckName(name) != nil {
			return fmt.Errorf("key %q: a key name has 1 to %d letters, digits and '_', with '-' and '.' between them", name, vaultapi.MaxKeyName)
		}
		for _, each := range append([]string{key.Keyset}, key.AlsoDecrypt...) {
			if err := protocol.CheckName(each); err != nil {
				return fmt.Errorf("key %q: %w", name, err)
			}
		}
		if c.checkServed(name) != nil {
			return fmt.Errorf("key %s is not served; add it to --serve, which takes the names that callers use", name)
		}
	}
	return nil
}

// handleOf returns the handle behind a key name. It asks no node.
func (a *Agent) handleOf(name string) *client.Keyset {
	key, mapped := a.cfg.Keys[name]
	if !mapped {
		return a.client().Keyset(name)
	}
	return a.client().Keyset(key.Keyset).AlsoDecrypting(key.AlsoDecrypt...)
}

// encryptingKeysets returns the keysets that encrypt for these key names.
func (a *Agent) encryptingKeysets(names []string) (keysets []string) {
	for _, name := range names {
		keysets = append(keysets, a.handleOf(name).Name())
	}
	return slices.Compact(slices.Sorted(slices.Values(keysets)))
}

func inKeyset(object []byte, info *client.KeysetInfo) bool {
	return format.ObjectOrigin(object).Keyset.String() == info.ID
}

// markMoves marks the items of a rewrap that are in another keyset than the one that encrypts.
// Only these need the caller's context and associated data.
func (r *request) markMoves(target *client.KeysetInfo) {
	for i := range r.items {
		it := &r.items[i]
		if it.err != nil || it.foreign != nil || inKeyset(it.data, target) {
			continue
		}
		it.moves = true
		if it.aad, it.err = it.fields.associatedData(decrypting, new(arena)); it.err != nil {
			it.err = invalid(it.err)
		}
	}
}

// move gives each marked item a new object in the keyset that encrypts, or its error.
func (r *request) move(ctx context.Context, k *client.Keyset, target *client.KeysetInfo, decrypted *objectLog) {
	var items []*item
	var objects []client.Item
	for i := range r.items {
		if it := &r.items[i]; it.moves && it.err == nil {
			items, objects = append(items, it), append(objects, client.Item{Data: it.data, AAD: it.aad})
		}
	}
	if len(items) == 0 {
		return
	}
	var results []client.Result
	err := inner.CanCrossCheck(target.Name, target.Suite, target.T, target.N)
	if err != nil {
		err = fmt.Errorf("%w: %v", client.ErrFewNodes, err)
	} else {
		results, err = transit.Decrypt(ctx, k, objects)
	}
	if err == nil {
		decrypted.addDecrypted(objects, results)
	}
	for i, it := range items {
		if it.err = err; err == nil {
			it.result, it.err = results[i].Data, explainMove(results[i].Err)
		}
	}
	convert(ctx, k, items)
}

func explainMove(err error) error {
	if errors.Is(err, client.ErrAuthentication) {
		return fmt.Errorf("%w; to change its keyset, rewrap needs the value's context and associated_data", err)
	}
	return err
}
