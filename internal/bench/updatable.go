package bench

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/tae/tae/uae"
	"github.com/tae/tae/uae/lattice"
	"github.com/tae/tae/uae/nested"
	"github.com/tae/tae/uae/recrypt"
)

// nestedUpdates is the least bound of the nested scheme that is measured.
const nestedUpdates = 20

const (
	opKeyGen = "keygen"
	opToken  = "token"
)

// A Size is what an updatable scheme stores and sends for one message, in bytes. Updates do not change it.
type Size struct {
	Scheme     string `json:"scheme"`
	Message    int    `json:"message_bytes"`
	Ciphertext int    `json:"ciphertext_bytes"` // with its header
	Header     int    `json:"header_bytes"`
	Token      int    `json:"token_bytes"`
	MaxUpdates int    `json:"max_updates"` // -1: no bound
}

// RunUAE measures the updatable schemes with local keys, without any node, against
// AES-256-GCM under a fresh key per message. Only sizes, duration, repetitions and the
// client's threads count. The ciphertext that is decrypted has had the given number of updates.
func RunUAE(ctx context.Context, o Options, updates int) (*Report, error) {
	if updates < 0 || updates > lattice.MaxUpdates {
		return nil, fmt.Errorf("%w: %d updates; give 0 to %d", ErrUsage, updates, lattice.MaxUpdates)
	}
	if err := o.validate(); err != nil {
		return nil, err
	}
	o.Config = ""
	if o.ClientProcs > 0 {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(o.ClientProcs))
	}
	n, err := nested.New(max(nestedUpdates, updates))
	if err != nil {
		return nil, err
	}
	l, err := lattice.New(lattice.R60)
	if err != nil {
		return nil, err
	}
	var loads []*load
	var sizes []Size
	for _, size := range o.Sizes {
		for _, s := range []struct {
			name string
			uae.Scheme
		}{{"nested", n}, {"lattice", l}, {"recrypt", recrypt.New()}} {
			list, lengths, err := updatable(ctx, s.name, s.Scheme, size, updates)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", s.name, err)
			}
			loads = append(loads, list...)
			sizes = append(sizes, lengths)
		}
		loads = append(loads, gcmLoad(size))
	}
	c := &cluster{unit: "message"}
	if loads, err = c.ready(ctx, &o, loads); err != nil {
		return nil, err
	}
	run, err := c.measureAll(ctx, &o, loads)
	if err != nil {
		return nil, err
	}
	run.Sizes = slices.DeleteFunc(sizes, func(s Size) bool {
		return !slices.ContainsFunc(run.Rows, func(r Row) bool { return r.Subject == s.Scheme && r.Size == s.Message })
	})
	report := newReport(&o)
	report.Runs = append(report.Runs, *run)
	return report, nil
}

func updatable(ctx context.Context, name string, s uae.Scheme, size, updates int) ([]*load, Size, error) {
	k, next := s.KeyGen(), s.KeyGen()
	m := make([]byte, size)
	sealed, err := s.Encrypt(nil, k, m, nil)
	if err != nil {
		return nil, Size{}, err
	}
	header := sealed[:s.HeaderSize()]
	token, err := s.ReKeyGen(k, next, header)
	if err != nil {
		return nil, Size{}, err
	}
	bound, err := s.Remaining(k, header)
	if err != nil {
		return nil, Size{}, err
	}
	lengths := Size{Scheme: name, Message: size, Ciphertext: len(sealed), Header: len(header), Token: len(token), MaxUpdates: bound}

	out := make([]byte, 0, 2*len(sealed)+4096)
	mk := func(op string, f func() error) *load {
		return &load{key: Key{name, op, 1, 1, size, ""}, items: 1, workers: 1, alone: true, call: func(context.Context) error { return f() }}
	}
	// Updates can be slow, so they wait for the unmeasured first call, which --only may omit.
	aged := sync.OnceValues(func() (keyedCiphertext, error) { return keyedCiphertext{k, sealed}.after(ctx, s, updates) })
	decrypt := mk(opDecrypt, func() error {
		c, err := aged()
		if err == nil {
			_, err = s.Decrypt(out, c.key, c.data, nil)
		}
		return err
	})
	if updates > 0 {
		decrypt.key.Note = fmt.Sprintf("after update %d", updates)
	}
	return []*load{
		mk(opEncrypt, func() error { _, err := s.Encrypt(out, k, m, nil); return err }),
		mk("update", func() error {
			token, err := s.ReKeyGen(k, next, header)
			if err == nil {
				_, err = s.ReEncrypt(out, token, sealed)
			}
			return err
		}),
		decrypt,
		mk(opKeyGen, func() error { s.KeyGen(); return nil }),
		mk(opToken, func() error { _, err := s.ReKeyGen(k, next, header); return err }),
	}, lengths, nil
}

type keyedCiphertext struct {
	key  uae.Key
	data []byte
}

// after returns the ciphertext after so many updates, each to a new key.
func (c keyedCiphertext) after(ctx context.Context, s uae.Scheme, updates int) (keyedCiphertext, error) {
	for range updates {
		if err := ctx.Err(); err != nil {
			return c, err
		}
		next := s.KeyGen()
		token, err := s.ReKeyGen(c.key, next, c.data[:s.HeaderSize()])
		if err != nil {
			return c, err
		}
		data, err := s.ReEncrypt(nil, token, c.data)
		if err != nil {
			return c, err
		}
		c = keyedCiphertext{next, data}
	}
	return c, nil
}

func gcmLoad(size int) *load {
	m, out := make([]byte, size), make([]byte, 0, size+16)
	return &load{key: Key{subjectGCM, opEncrypt, 1, 1, size, ""}, items: 1, workers: 1, alone: true, call: func(context.Context) error {
		var key [32]byte
		_, _ = rand.Read(key[:])
		block, err := aes.NewCipher(key[:])
		if err != nil {
			return err
		}
		gcm, err := cipher.NewGCM(block)
		if err != nil {
			return err
		}
		gcm.Seal(out, make([]byte, gcm.NonceSize()), m, nil)
		return nil
	}}
}
