package protocol

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"slices"

	"lukechampine.com/blake3"
)

// Format 2 written a second time from docs/spec/files.md, with another library for BLAKE3.

const refText = 524288

// refSigned is a body of format 2 before its encryption. Whoever has decrypted the object knows all of it.
type refSigned struct {
	rho, commitment, j, r, pk, root []byte
	texts, signatures               [][]byte
}

func (b *refSigned) gcm(n int, final bool) (cipher.AEAD, []byte) {
	key := refH("tae/v2/stream-key", b.rho)
	block, _ := aes.NewCipher(key[:])
	gcm, _ := cipher.NewGCM(block)
	nonce := slices.Concat(make([]byte, 3), refU64(uint64(n)), []byte{0})
	if final {
		nonce[11] = 1
	}
	return gcm, nonce
}

func (b *refSigned) digest(i int) []byte {
	text := blake3.Sum256(b.texts[i])
	d := refH("tae/v2/segment", b.commitment[:32], refU64(uint64(i)), text[:])
	return d[:]
}

func (b *refSigned) message(i int) []byte {
	return append([]byte("\x0etae/v2/segment"), b.digest(i)...)
}

func (b *refSigned) rootOf(kind Kind) []byte {
	if kind == KindPipe {
		return make([]byte, 32)
	}
	var all [][]byte
	for i := range b.texts {
		all = append(all, b.digest(i), b.signatures[i])
	}
	root := refH("tae/v2/root", all...)
	return root[:]
}

func (b *refSigned) hb() []byte {
	h := refH("tae/v2/body", b.pk, b.root)
	return h[:]
}

func refSigningKey(seed []byte) ed25519.PrivateKey {
	sk := refH("tae/v2/signing-key", seed)
	return ed25519.NewKeyFromSeed(sk[:])
}

// sign sets the texts, their signatures and pk.
func (b *refSigned) sign(sk ed25519.PrivateKey, m []byte) {
	b.pk, b.texts, b.signatures = sk[32:], nil, nil
	for i := range len(m)/refText + 1 {
		b.texts = append(b.texts, bytes.Clone(m[i*refText:min(len(m), (i+1)*refText)]))
		b.signatures = append(b.signatures, ed25519.Sign(sk, b.message(i)))
	}
}

func (b *refSigned) encrypt() []byte {
	gcm, nonce := b.gcm(0, false)
	body := gcm.Seal(bytes.Clone(b.commitment), nonce, slices.Concat(b.j, b.r, b.pk, b.root), nil)
	for i, text := range b.texts {
		gcm, nonce := b.gcm(i+1, len(text) < refText)
		body = gcm.Seal(body, nonce, slices.Concat(text, b.signatures[i]), nil)
	}
	return body
}

// refOpenSigned opens what follows the key commitment.
func refOpenSigned(kind Kind, rho, commitment, rest []byte, check func(j, r, hb []byte) bool) (m, j []byte, err error) {
	b := refSigned{rho: rho, commitment: commitment}
	take := func(n, size int) (plain []byte, final bool) {
		final = len(rest) < size
		size = min(size, len(rest))
		gcm, nonce := b.gcm(n, final)
		plain, _ = gcm.Open(nil, nonce, rest[:size], nil)
		rest = rest[size:]
		return plain, final
	}
	p, final := take(0, 144)
	if len(p) != 128 {
		return nil, nil, errRef
	}
	b.j, b.r, b.pk, b.root = p[:32], p[32:64], p[64:96], p[96:]
	for i := 0; !final; i++ {
		if p, final = take(i+1, refText+80); len(p) < 64 {
			return nil, nil, errRef
		}
		b.texts, b.signatures = append(b.texts, p[:len(p)-64]), append(b.signatures, p[len(p)-64:])
		if !ed25519.Verify(b.pk, b.message(i), b.signatures[i]) {
			return nil, nil, errRef
		}
	}
	if !check(b.j, b.r, b.hb()) || !bytes.Equal(b.root, b.rootOf(kind)) {
		return nil, nil, errRef
	}
	return bytes.Join(b.texts, nil), b.j, nil
}
