package migrate

import (
	"context"
	"errors"
	"slices"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/transit"
	"github.com/tae/tae/internal/secret"
)

var errReadBack = errors.New("the ciphertext that Vault made of it does not decrypt to the same plaintext")

// valueFaults are the errors of a decryption that say nothing about the next value.
var valueFaults = []error{client.ErrAuthentication, client.ErrEpoch, client.ErrNotObject, client.ErrVersion, client.ErrTooLarge}

// toVault is the reverse of fromVault. A value is converted only once Vault has decrypted its replacement
// to the same plaintext, since that will be the only copy.
func (m *Migration) toVault(ctx context.Context, values []*value) error {
	if err := m.decryptObjects(ctx, values); err != nil {
		return err
	}
	values = pendingOf(values)
	replacements, err := m.encryptAtVault(ctx, values)
	if err != nil {
		return err
	}
	defer wipe(replacements)
	if err := m.cfg.From.decrypt(ctx, pendingOf(replacements)); err != nil {
		return err
	}

	for _, r := range pendingOf(replacements) {
		if err := m.testContext(ctx, r, warnUnbound); err != nil {
			return err
		}
	}

	for i, v := range values {
		switch r := replacements[i]; {
		case r.err != nil:
			v.fail(r.err)
		case !r.plaintext.Equal(v.plaintext):
			v.fail(errReadBack)
		default:
			v.replaceBy(r.old)
		}
	}
	return nil
}

// decryptObjects has the cluster give each value its plaintext or an error. That authenticates its Binding.
func (m *Migration) decryptObjects(ctx context.Context, values []*value) error {
	var items []client.Item
	for _, v := range values {
		object, parseErr := transit.ParseCiphertext(nil, v.old)
		aad, bindErr := transit.BindContext(v.Context, v.AAD)
		if err := errors.Join(parseErr, bindErr); err != nil {
			v.fail(err)
		} else {
			items = append(items, client.Item{Data: object, AAD: aad})
		}
	}
	results, err := transit.Decrypt(ctx, m.cfg.To, items)
	if err != nil {
		return err
	}

	for i, v := range pendingOf(values) {
		switch r := results[i]; {
		case r.Err == nil:
			v.plaintext = secret.New(r.Data)
		case slices.ContainsFunc(valueFaults, func(fault error) bool { return errors.Is(r.Err, fault) }):
			v.fail(r.Err)
		default: // the other plaintexts must still reach their values, which are wiped
			err = r.Err
		}
	}
	return err
}

// encryptAtVault returns a value of Vault's for each plaintext, which is pending or has failed.
func (m *Migration) encryptAtVault(ctx context.Context, values []*value) ([]*value, error) {
	items := make([]Item, len(values))
	for i, v := range values {
		items[i] = Item{Data: v.plaintext.Expose(), Binding: v.Binding}
	}
	results, err := m.cfg.From.applyToStored(ctx, Encrypt, items)
	if err != nil {
		return nil, err
	}

	encrypted := make([]*value, len(values))
	for i, r := range results {
		encrypted[i] = &value{Binding: values[i].Binding, state: pending, old: transit.AppendCiphertext(nil, r.Data, r.Version)}
		if r.Err != nil {
			encrypted[i].fail(r.Err)
		}
	}
	return encrypted, nil
}

// confirmAtVault makes those values pending again whose replacements from a journal Vault no longer
// decrypts. Since the journal was written, the key may have been trimmed, or made again under its name.
func (m *Migration) confirmAtVault(ctx context.Context, values []*value) error {
	var replayed, replacements []*value
	for _, v := range values {
		if v.state == converted {
			replayed = append(replayed, v)
			replacements = append(replacements, &value{Binding: v.Binding, state: pending, old: v.replacement})
		}
	}
	defer wipe(replacements)
	if err := m.cfg.From.decrypt(ctx, replacements); err != nil {
		return err
	}

	for i, v := range replayed {
		if replacements[i].state == failed {
			v.state = pending
			v.replacement = nil
		}
	}
	return nil
}
