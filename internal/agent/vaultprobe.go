package agent

import (
	"context"
	"errors"
	"slices"

	"github.com/tae/tae/internal/agent/migrate"
	"github.com/tae/tae/internal/base/vaultapi"
)

// probeVault logs what would otherwise show only when an old value is read, perhaps weeks later.
func (a *Agent) probeVault(ctx context.Context) {
	vault := a.vault.Load()
	if vault == nil {
		return
	}
	keysets, err := a.servedKeysets(ctx)
	if err != nil {
		a.log.Info("Vault was not checked, since the keysets are not known; name them with --serve", "error", err)
		return
	}
	for _, name := range keysets {
		a.metrics.ExpectVault(name)
	}
	unusable := map[string]error{}
	for _, name := range keysets {
		warnings, err := vault.Probe(ctx, name, a.cfg.VaultEncrypts)
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, migrate.ErrOutage):
			a.log.Warn("values that need Vault will fail", "error", err)
			return
		case err != nil:
			unusable[name] = err
		case len(warnings) == 0:
			a.log.Info("Vault has the key and accepts the token", "keyset", name, "vault_encrypts", a.cfg.VaultEncrypts)
		}
		for _, warning := range warnings {
			a.log.Warn("problem with Vault's key", "keyset", name, "error", warning)
		}
	}
	// A keyset that never was in Vault looks like one whose key is out of reach. That is a fault
	// only if it holds for all of them, or if the keyset was named to have Vault encrypt for it.
	allNeeded := a.cfg.VaultEncrypts && a.cfg.servesNamesOnly()
	fault := allNeeded || len(unusable) == len(keysets)
	for name, err := range unusable {
		if fault {
			a.log.Warn("values that need Vault will fail", "keyset", name, "error", err)
		} else {
			a.log.Info("the keyset has no usable key in Vault, which matters only if it replaces one", "keyset", name, "error", err)
		}
	}
}

// servedKeysets returns the distinct configured keysets or, without any or with a pattern, those that have a certificate.
func (a *Agent) servedKeysets(ctx context.Context) ([]string, error) {
	if a.cfg.servesNamesOnly() {
		return slices.Compact(slices.Sorted(slices.Values(a.cfg.Keysets))), nil
	}
	_, release := a.live.Acquire()
	defer release()
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timeout)
	defer cancel()
	return a.certifiedKeysets(ctx, vaultapi.WholeList())
}

func (c *Config) servesNamesOnly() bool {
	names, patterns := c.served()
	return len(names) > 0 && len(patterns) == 0
}
