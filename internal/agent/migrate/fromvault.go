package migrate

import (
	"context"
	"errors"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/transit"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/sdk/armor"
)

// fromVault has Vault decrypt pending values, and the cluster encrypt them.
func (m *Migration) fromVault(ctx context.Context, values []*value) error {
	if err := m.cfg.From.decrypt(ctx, values); err != nil {
		return err
	}
	var items []client.Item
	for _, v := range pendingOf(values) {
		if err := m.testContext(ctx, v, warnContext); err != nil {
			return err
		}
		if !m.warned[warnNested] && armor.IsEncrypted(v.plaintext.Expose()) {
			m.warnOnce(warnNested)
		}
		if aad, err := transit.BindContext(v.Context, v.AAD); err != nil {
			v.fail(err)
		} else {
			items = append(items, client.Item{Data: v.plaintext.Expose(), AAD: aad})
		}
	}
	results, err := transit.Encrypt(ctx, m.cfg.To, items)
	if err != nil {
		return err
	}
	for i, v := range pendingOf(values) {
		if err := results[i].Err; errors.Is(err, client.ErrVersion) { // too long for the keyset's modes
			v.fail(err)
			continue
		} else if err != nil {
			return err
		}
		version, err := transit.Version(results[i].Data)
		if err != nil {
			return err
		}
		v.replaceBy(transit.AppendCiphertext(nil, results[i].Data, version))
	}
	return nil
}

// testContext warns if the first of Vault's values with a context also decrypts without it.
// The key is then not derived, and Vault neither confirms nor binds the context.
func (m *Migration) testContext(ctx context.Context, v *value, ignored warning) error {
	if m.testedContext || len(v.Context) == 0 {
		return nil
	}
	m.testedContext = true

	without := &value{Binding: Binding{AAD: v.AAD}, state: pending, old: v.old}
	defer wipe([]*value{without})
	switch err := m.cfg.From.decrypt(ctx, []*value{without}); {
	case exit.Code(err) == exit.Config: // older servers refuse the whole request for a derived key
		return nil
	case err != nil:
		return err
	case without.state != failed:
		m.warnOnce(ignored)
	}
	return nil
}
