// Package migrate replaces ciphertexts of Vault's transit engine with ones that the agent
// decrypts, in JSON Lines or in a database column. Plaintext exists only in memory.
package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/transit"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/sdk/armor"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/secret"
)

// A batch ends when it reaches either limit.
const (
	batchItems = 256
	batchBytes = 1 << 20
)

// A Binding is what an application sends to transit along with a ciphertext.
type Binding struct{ Context, AAD []byte }

// Config describes a migration.
type Config struct {
	From     *Vault
	To       *client.Keyset
	Binding  Binding // for values that have none of their own
	NoVerify bool    // do not cross-check encryptions
	DryRun   bool    // do not update a column
	// Failed is told of each value that could not be migrated and so is unchanged.
	Failed func(error)
	// Warn, if set, receives what deserves attention but fails no value.
	Warn func(text string)
	// Progress, if set, is called after each batch.
	Progress func(Summary)
}

// A Summary counts values by outcome.
type Summary struct {
	Migrated int `json:"migrated"`
	Current  int `json:"already_migrated"`
	Empty    int `json:"empty"`
	Failed   int `json:"failed"`
}

func (s Summary) String() string {
	return fmt.Sprintf("%d migrated, %d already migrated, %d empty, %d failed", s.Migrated, s.Current, s.Empty, s.Failed)
}

// A Migration is one run. It is not safe for concurrent use.
type Migration struct {
	Summary Summary
	cfg     Config
	keyset  *client.KeysetInfo
	nested  bool // a plaintext was already encrypted
}

// New checks that the keyset can take the values.
func New(ctx context.Context, c Config) (*Migration, error) {
	info, err := c.To.Info(ctx)
	if err != nil {
		return nil, err
	}
	if !c.NoVerify {
		if err := inner.CanCrossCheck(info.Name, info.Suite, info.T, info.N); err != nil {
			return nil, exit.With(exit.Version, fmt.Errorf("%w; back up the data and pass --no-verify", err))
		}
		c.To = c.To.CrossChecked()
	}
	return &Migration{cfg: c, keyset: info}, nil
}

type state int

const (
	empty state = iota
	pending
	converted
	current
	failed
)

// A value is one stored ciphertext.
type value struct {
	Binding
	state       state
	old         []byte
	plaintext   secret.Bytes
	replacement []byte // if converted
	err         error  // if failed
}

func (v *value) fail(err error) { v.state, v.err = failed, err }

// classify tells Vault's ciphertexts from those of an earlier run, which makes runs repeatable.
func (m *Migration) classify(text []byte) *value {
	v := &value{Binding: m.cfg.Binding, old: bytes.TrimSpace(text)} // char(n) pads with spaces
	switch object, err := transit.ParseCiphertext(nil, v.old); {
	case len(v.old) == 0:
	case errors.Is(err, transit.ErrVaultCiphertext):
		v.state = pending
	case err != nil:
		v.fail(err)
	default:
		v.state = current
		if info, err := client.Inspect(bytes.NewReader(object)); err != nil || info.Keyset != m.keyset.ID {
			v.fail(fmt.Errorf("a tae ciphertext, but not of keyset %s; check --keyset", m.keyset.Name))
		}
	}
	return v
}

// convert leaves no value pending, or returns an error that ends the run.
func (m *Migration) convert(ctx context.Context, values []*value) error {
	defer func() {
		for _, v := range values {
			v.plaintext.Wipe()
		}
	}()
	if err := m.cfg.From.decrypt(ctx, pendingOf(values)); err != nil {
		return err
	}
	var items []client.Item
	for _, v := range pendingOf(values) {
		if !m.nested && m.cfg.Warn != nil && armor.IsEncrypted(v.plaintext.Expose()) {
			m.nested = true
			m.cfg.Warn("Vault's plaintext of at least one value is already encrypted by tae; " + armor.NestedRisk)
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
		v.state, v.replacement = converted, transit.AppendCiphertext(nil, results[i].Data, version)
	}
	return ctx.Err()
}

func pendingOf(values []*value) (list []*value) {
	for _, v := range values {
		if v.state == pending {
			list = append(list, v)
		}
	}
	return list
}

func (m *Migration) count(where string, v *value) {
	switch v.state {
	case empty:
		m.Summary.Empty++
	case converted:
		m.Summary.Migrated++
	case current:
		m.Summary.Current++
	default:
		m.Summary.Failed++
		m.cfg.Failed(fmt.Errorf("%s: %w", where, v.err))
	}
}

// A batcher collects records and processes them in batches.
type batcher[T any] struct {
	migration *Migration
	process   func([]T) error
	records   []T
	size      int
}

func (b *batcher[T]) add(record T, size int) error {
	b.records, b.size = append(b.records, record), b.size+size
	if len(b.records) < batchItems && b.size < batchBytes {
		return nil
	}
	return b.flush()
}

func (b *batcher[T]) flush() error {
	err := b.process(b.records)
	b.records, b.size = nil, 0
	if m := b.migration; m.cfg.Progress != nil {
		m.cfg.Progress(m.Summary)
	}
	return err
}
