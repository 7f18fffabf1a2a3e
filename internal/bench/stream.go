package bench

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/tae/tae/client"
)

const (
	subjectGCM    = "aes-256-gcm"
	subjectGCMSHA = "aes-256-gcm + sha-256"

	mib = 1 << 20
	// streamChunk is the length of the chunks of a stream.
	streamChunk = 64 << 10
)

// RunFile measures long data: a pipe of the given MiB through the SDK, from memory and to
// nowhere, against AES-256-GCM over the same chunks, and against that and SHA-256, since
// the product's objects commit to their body.
func RunFile(ctx context.Context, o Options, size int) (*Report, error) {
	if size < 1 || size > 16<<10 {
		return nil, fmt.Errorf("%w: %d MiB; give 1 to %d", ErrUsage, size, 16<<10)
	}
	return o.runEach(ctx, func(c *cluster) ([]*load, error) {
		c.unit = "MiB"
		loads, err := c.streams(ctx, size)
		if err != nil {
			return nil, err
		}
		return c.ready(ctx, &o, loads)
	})
}

// streams are loads whose items are MiB.
func (c *cluster) streams(ctx context.Context, size int) ([]*load, error) {
	k := c.client.Keyset(c.keyset)
	block := make([]byte, mib)
	for i := range block {
		block[i] = byte(i * 7)
	}
	encrypt := func(ctx context.Context, dst io.Writer) error {
		w := k.EncryptWriter(ctx, dst, nil)
		for range size {
			if _, err := w.Write(block); err != nil {
				return err
			}
		}
		return w.Close()
	}
	var sealed bytes.Buffer
	if err := encrypt(ctx, &sealed); err != nil {
		return nil, err
	}
	key := func(subject, op string) Key { return Key{subject, op, 1, 1, size * mib, ""} }
	suite := c.suite.String()
	return []*load{
		{key: key(suite, opEncrypt), items: size, workers: 1, traffic: &c.traffic, call: func(ctx context.Context) error { return encrypt(ctx, io.Discard) }},
		{key: key(suite, opDecrypt), items: size, workers: 1, traffic: &c.traffic, call: func(ctx context.Context) error {
			return decryptStream(ctx, k, sealed.Bytes(), int64(size)*mib)
		}},
		{key: key(subjectGCMSHA, opEncrypt), items: size, workers: 1, alone: true, call: func(context.Context) error { return sealChunks(block, size, true) }},
		{key: key(subjectGCM, opEncrypt), items: size, workers: 1, alone: true, call: func(context.Context) error { return sealChunks(block, size, false) }},
	}, nil
}

// long are messages that are too long for a batch: each is a stream of its own.
func (c *cluster) long(ctx context.Context, inFlight, size int) ([]*load, error) {
	k := c.client.Keyset(c.keyset)
	m := messages(1, size)[0].Data
	encrypt := func(ctx context.Context, dst io.Writer) error {
		w := k.EncryptWriter(ctx, dst, nil)
		if _, err := w.Write(m); err != nil {
			return err
		}
		return w.Close()
	}
	var sealed bytes.Buffer
	if err := encrypt(ctx, &sealed); err != nil {
		return nil, err
	}
	mk := func(op string, call func(ctx context.Context) error) *load {
		return &load{key: Key{c.suite.String(), op, 1, inFlight, size, "stream"}, items: 1, workers: inFlight, traffic: &c.traffic, call: call}
	}
	return []*load{
		mk(opEncrypt, func(ctx context.Context) error { return encrypt(ctx, io.Discard) }),
		mk(opDecrypt, func(ctx context.Context) error { return decryptStream(ctx, k, sealed.Bytes(), int64(size)) }),
	}, nil
}

// decryptStream reads an object to its end, and checks the length of the plaintext.
func decryptStream(ctx context.Context, k *client.Keyset, object []byte, length int64) error {
	r, err := k.DecryptReader(ctx, bytes.NewReader(object), nil)
	if err != nil {
		return err
	}
	n, err := io.Copy(io.Discard, r)
	if err == nil && n != length {
		err = fmt.Errorf("unexpected output length %d", n)
	}
	return err
}

// sealChunks encrypts block that many times, chunk by chunk.
func sealChunks(block []byte, times int, hash bool) error {
	b, err := aes.NewCipher(make([]byte, 32))
	if err != nil {
		return err
	}
	gcm, err := cipher.NewGCM(b)
	if err != nil {
		return err
	}
	out := make([]byte, 0, streamChunk+gcm.Overhead())
	nonce := make([]byte, gcm.NonceSize())
	h := sha256.New()
	for range times {
		for rest := block; len(rest) > 0; rest = rest[streamChunk:] {
			nonce[0]++
			sealed := gcm.Seal(out, nonce, rest[:streamChunk], nil)
			if hash {
				h.Write(sealed)
			}
		}
	}
	return nil
}
