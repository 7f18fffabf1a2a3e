// Package transit encrypts and decrypts the "vault:vN:" values of `tae-client agent`, so that
// a Go service can share them with programs that use the agent. The keyset is the one that
// the agent's callers name as the key.
//
// The functions are safe for concurrent use, and concurrent calls share requests as those of
// [client.Keyset.Encrypt] do.
package transit

import (
	"context"
	"errors"
	"fmt"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/transit"
)

// ErrVaultCiphertext reports a value that Vault or OpenBao encrypted. The nodes do not have
// its key.
var ErrVaultCiphertext = transit.ErrVaultCiphertext

// A Binding holds the fields context and associated_data of a request to the agent, decoded
// from base64. They are not stored, and decryption needs the same ones. Either may be empty.
type Binding struct {
	Context        []byte
	AssociatedData []byte
}

// Encrypt returns the value that the agent would return for a plaintext of any length.
//
// It returns the errors of [client.Keyset.Encrypt] except ErrTooLarge. Like the agent, it
// rejects associated data that imitate the encoding of a context.
func Encrypt(ctx context.Context, k *client.Keyset, plaintext []byte, b Binding) (string, error) {
	object, err := apply(ctx, transit.Encrypt, k, plaintext, b)
	if err != nil {
		return "", err
	}
	version, err := transit.Version(object)
	if err != nil {
		return "", err
	}
	return string(transit.AppendCiphertext(nil, object, version)), nil
}

// Decrypt verifies a value from Encrypt or the agent and returns its plaintext. Line endings
// after the value are ignored.
//
// It returns ErrVaultCiphertext, client.ErrNotObject for other text that is no such value,
// client.ErrAuthentication if the value was altered or b differs, and the other errors of
// [client.Keyset.Decrypt] except ErrStream.
func Decrypt(ctx context.Context, k *client.Keyset, value string, b Binding) ([]byte, error) {
	object, err := transit.ParseCiphertext(nil, []byte(value))
	switch {
	case err == nil:
		return apply(ctx, transit.Decrypt, k, object, b)
	case errors.Is(err, ErrVaultCiphertext), errors.Is(err, client.ErrVersion), errors.Is(err, client.ErrNotObject):
		return nil, err
	}
	return nil, fmt.Errorf("%w: %w", client.ErrNotObject, err)
}

type operation func(context.Context, *client.Keyset, []client.Item) ([]client.Result, error)

func apply(ctx context.Context, op operation, k *client.Keyset, data []byte, b Binding) ([]byte, error) {
	aad, err := transit.BindContext(b.Context, b.AssociatedData)
	if err != nil {
		return nil, err
	}
	results, err := op(ctx, k, []client.Item{{Data: data, AAD: aad}})
	if err != nil {
		return nil, err
	}
	return results[0].Data, results[0].Err
}
