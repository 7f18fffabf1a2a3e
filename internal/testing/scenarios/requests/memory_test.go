//go:build system

package requests

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

var (
	memFor     = flag.Duration("mem-for", 0, "how long TestMemory runs for each suite; default 1s, in the long tier 2s")
	memWorkers = flag.Int("mem-workers", 24, "goroutines of TestMemory")
	memCrash   = flag.Bool("mem-crash", true, "nodes crash and start")
	memSeed    = flag.Uint64("mem-seed", 1, "seed")
)

func memoryDuration(t *testing.T) time.Duration {
	return cmp.Or(*memFor, testtier.Pick(t, time.Second, 2*time.Second))
}

// memory tests the reuse of memory. It keeps everything that was ever returned until the
// end, and compares it with its hash at the time of return.
type memory struct {
	t      *testing.T
	tae3   bool
	key    [32]byte // of the client
	ks     []*client.Keyset
	number atomic.Uint64

	mu   sync.Mutex
	kept []kept
	pads map[[32]byte]uint64 // first 32 bytes of the keystream, one per rho
	stat map[string]int
	errs map[string]int
}

type kept struct {
	n      uint64 // of the message
	object []byte
	sum    [32]byte
	plain  []byte // what a decryption returned, nil: not decrypted yet
	psum   [32]byte
}

func (m *memory) count(s string, n int) { m.mu.Lock(); m.stat[s] += n; m.mu.Unlock() }

func (m *memory) failed(what string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	kind := "other"
	for name, k := range map[string]error{"canceled": context.Canceled, "deadline": context.DeadlineExceeded, "quorum": client.ErrQuorum,
		"dispute": client.ErrDispute, "auth": client.ErrAuthentication, "epoch": client.ErrEpoch, "closed": client.ErrClosed, "keyset": client.ErrUnknownKeyset} {
		if errors.Is(err, k) {
			kind = name
		}
	}
	if kind == "other" {
		kind = fmt.Sprintf("%.80s", err.Error())
	}
	m.errs[what+" "+kind]++
}

// message n and its associated data are functions of n.
func message(n uint64) (plain, aad []byte) {
	r := rand.New(rand.NewPCG(n, 77))
	sizes := []int{0, 1, 16, 31, 32, 33, 63, 64, 65, 100, 128, 129, 500, 4096, 9000, 65536}
	size := sizes[r.IntN(len(sizes)-1)]
	if r.IntN(60) == 0 {
		size = sizes[len(sizes)-1]
	}
	plain = make([]byte, size)
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], n)
	for i := range plain {
		plain[i] = byte(r.Uint32())
	}
	copy(plain, b[:])
	switch r.IntN(3) {
	case 0:
	case 1:
		aad = []byte("common")
	default:
		aad = fmt.Appendf(nil, "aad of %d", n)
		if r.IntN(5) == 0 {
			aad = append(aad, bytes.Repeat([]byte{byte(n)}, 400)...)
		}
	}
	return plain, aad
}

// weak is a keystream's start under a secret of one repeated byte.
func weak(c byte) [32]byte {
	in := append([]byte("\x0atae/v1/pad"), bytes.Repeat([]byte{c}, 30)...)
	return sha256.Sum256(append(in, 0, 0, 0, 0))
}

// pad is the start of the keystream of an object that the client made: the plaintext
// begins with its key.
func (m *memory) pad(object []byte) (p [32]byte) {
	_, body, err := protocol.ParseHeader(object)
	if err != nil || len(body) < 64 {
		m.t.Errorf("a returned object does not parse: %v", err)
		return p
	}
	for i := range p {
		p[i] = body[i] ^ m.key[i]
	}
	return p
}

// spoil overwrites the caller's memory, as callers may once a call has returned.
func spoil(bs ...[]byte) {
	for _, b := range bs {
		b = b[:cap(b)]
		for i := range b {
			b[i] = 0xa5
		}
	}
}

func (m *memory) keepObject(n uint64, object []byte) {
	p := m.pad(object)
	m.mu.Lock()
	defer m.mu.Unlock()
	if before, again := m.pads[p]; again {
		m.t.Errorf("messages %d and %d are encrypted under one secret", before, n)
	}
	m.pads[p] = n
	m.kept = append(m.kept, kept{n: n, object: object, sum: sha256.Sum256(object)})
}

func (m *memory) keepPlain(i int, plain []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.kept[i].plain, m.kept[i].psum = plain, sha256.Sum256(plain)
}

// some are places of random kept objects.
func (m *memory) some(r *rand.Rand, count int) (at []int, list []kept) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for range count {
		if len(m.kept) == 0 {
			break
		}
		i := r.IntN(len(m.kept))
		if r.IntN(2) == 0 { // lately made
			i = len(m.kept) - 1 - r.IntN(min(len(m.kept), 300))
		}
		at, list = append(at, i), append(list, m.kept[i])
	}
	return at, list
}

func (m *memory) context(r *rand.Rand) (context.Context, context.CancelFunc) {
	switch r.IntN(6) {
	case 0: // cancelled while under way
		ctx, cancel := context.WithTimeout(m.t.Context(), 10*time.Second)
		time.AfterFunc(time.Duration(r.IntN(4000))*time.Microsecond, cancel)
		return ctx, cancel
	case 1:
		return context.WithTimeout(m.t.Context(), time.Duration(r.IntN(5000))*time.Microsecond)
	case 2:
		return context.WithTimeout(m.t.Context(), time.Duration(r.IntN(60))*time.Millisecond)
	}
	return context.WithTimeout(m.t.Context(), 3*time.Second)
}

func (m *memory) expect(what string, n uint64, got []byte) bool {
	want, _ := message(n)
	if bytes.Equal(got, want) {
		return true
	}
	whose := "nobody's"
	if len(got) >= 8 {
		k := binary.BigEndian.Uint64(got)
		if other, _ := message(k); bytes.Equal(other, got) {
			whose = fmt.Sprintf("that of %d", k)
		}
	}
	m.t.Errorf("%s: message %d came out as %s (%d bytes)", what, n, whose, len(got))
	return false
}

func (m *memory) decryptFailed(what string, n uint64, err error) {
	// If so many nodes are down that a liar cannot be distinguished from an altered
	// object, the error says so.
	if errors.Is(err, client.ErrNotObject) || errors.Is(err, client.ErrAuthentication) && !strings.Contains(err.Error(), "needed to decide") {
		m.t.Errorf("%s: message %d: %v", what, n, err)
	}
	m.failed(what, err)
}

func (m *memory) step(r *rand.Rand) {
	k := m.ks[r.IntN(len(m.ks))]
	ctx, cancel := m.context(r)
	defer cancel()
	switch r.IntN(12) {
	case 0, 1, 2:
		n := m.number.Add(1)
		plain, aad := message(n)
		object, err := k.Encrypt(ctx, plain, aad)
		spoil(plain, aad)
		if err != nil {
			m.failed("encrypt", err)
			return
		}
		m.count("encrypted", 1)
		m.keepObject(n, object)
	case 3, 4, 5:
		at, list := m.some(r, 1)
		for i, x := range list {
			_, aad := message(x.n)
			object := bytes.Clone(x.object)
			got, err := k.Decrypt(ctx, object, aad)
			spoil(object, aad)
			if err != nil {
				m.decryptFailed("decrypt", x.n, err)
				continue
			}
			m.count("decrypted", 1)
			if m.expect("decrypt", x.n, got) {
				m.keepPlain(at[i], got)
			}
		}
	case 6, 7:
		m.encryptBatch(ctx, k, r)
	case 8, 9:
		m.decryptBatch(ctx, k, r)
	case 10:
		m.stream(ctx, k, r)
	case 11:
		m.dataKey(ctx, k)
	}
}

func (m *memory) batchSize(r *rand.Rand) int {
	most := []int{3, 17, 40, 128, 700}
	if m.tae3 {
		most = []int{2, 3, 8}
	}
	return 1 + r.IntN(most[r.IntN(len(most))])
}

func (m *memory) encryptBatch(ctx context.Context, k *client.Keyset, r *rand.Rand) {
	count := m.batchSize(r)
	ns := make([]uint64, count)
	items := make([]client.Item, count)
	for i := range items {
		ns[i] = m.number.Add(1)
		items[i].Data, items[i].AAD = message(ns[i])
	}
	results, err := k.EncryptBatch(ctx, items)
	for _, it := range items {
		spoil(it.Data, it.AAD)
	}
	if err != nil {
		m.failed("encryptbatch", err)
		return
	}
	m.apart("encryptbatch", results)
	for i, x := range results {
		if x.Err != nil {
			m.failed("encryptbatch", x.Err)
			continue
		}
		m.count("encrypted in batch", 1)
		m.keepObject(ns[i], x.Data)
	}
}

func (m *memory) decryptBatch(ctx context.Context, k *client.Keyset, r *rand.Rand) {
	at, list := m.some(r, m.batchSize(r))
	items := make([]client.Item, len(list))
	bad := map[int]bool{}
	for i, x := range list {
		items[i].Data = bytes.Clone(x.object)
		_, items[i].AAD = message(x.n)
		if r.IntN(40) == 0 {
			bad[i] = true
			switch r.IntN(4) {
			case 0:
				items[i].Data[len(items[i].Data)-1] ^= 1
			case 1:
				items[i].AAD = append([]byte("other"), items[i].AAD...)
			case 2:
				items[i].Data = items[i].Data[:r.IntN(len(items[i].Data))]
			case 3:
				items[i].Data[100+r.IntN(60)] ^= 1
			}
		}
	}
	results, err := k.DecryptBatch(ctx, items)
	for _, it := range items {
		spoil(it.Data, it.AAD)
	}
	if err != nil {
		m.failed("decryptbatch", err)
		return
	}
	m.apart("decryptbatch", results)
	for i, x := range results {
		switch {
		case bad[i] && x.Err == nil:
			m.t.Errorf("an altered object of message %d decrypts", list[i].n)
		case bad[i] && x.Data != nil:
			m.t.Errorf("data beside an error")
		case bad[i]:
			m.count("altered", 1)
		case x.Err != nil:
			m.decryptFailed("decryptbatch", list[i].n, x.Err)
		default:
			m.count("decrypted in batch", 1)
			if x.Author != m.key {
				m.t.Errorf("message %d: another author", list[i].n)
			}
			if m.expect("decryptbatch", list[i].n, x.Data) {
				m.keepPlain(at[i], x.Data)
			}
		}
	}
}

// apart appends to every result and checks that no other result changes.
func (m *memory) apart(what string, results []client.Result) {
	sums := make([][32]byte, len(results))
	for i, x := range results {
		sums[i] = sha256.Sum256(x.Data)
	}
	for _, x := range results {
		b := append(x.Data, bytes.Repeat([]byte{0x5a}, 100)...)
		spoil(b[len(x.Data):])
	}
	for i, x := range results {
		if sums[i] != sha256.Sum256(x.Data) {
			m.t.Errorf("%s: an append to one result changes result %d", what, i)
		}
	}
}

func (m *memory) stream(ctx context.Context, k *client.Keyset, r *rand.Rand) {
	n := m.number.Add(1)
	plain, aad := message(n)
	for range r.IntN(3) {
		plain = append(plain, bytes.Repeat(append(plain, 1), 2)...)
	}
	whole := bytes.Clone(plain)
	var dst bytes.Buffer
	w := k.EncryptWriter(ctx, &dst, aad)
	for len(plain) > 0 {
		part := plain[:1+r.IntN(len(plain))]
		_, err := w.Write(part)
		spoil(part[:len(part):len(part)])
		if plain = plain[len(part):]; err != nil {
			m.failed("stream", err)
			return // abandoned without Close
		}
		if r.IntN(20) == 0 {
			return // abandoned
		}
	}
	if err := w.Close(); err != nil {
		m.failed("stream close", err)
		return
	}
	rd, err := k.DecryptReader(ctx, &dst, aad)
	spoil(aad)
	if err != nil {
		m.decryptFailed("stream read", n, err)
		return
	}
	if r.IntN(10) == 0 {
		return // abandoned
	}
	got, err := io.ReadAll(rd)
	if err != nil {
		m.decryptFailed("stream read", n, err)
		return
	}
	if !bytes.Equal(got, whole) {
		m.t.Errorf("stream %d came out as something else", n)
	}
	m.count("streams", 1)
}

func (m *memory) dataKey(ctx context.Context, k *client.Keyset) {
	d, err := k.DataKey(ctx, 32, []byte("dk"))
	if err != nil {
		m.failed("datakey", err)
		return
	}
	key := bytes.Clone(d.ExposeKey())
	d.Wipe()
	wrapped := bytes.Clone(d.Wrapped)
	u, err := k.UnwrapDataKey(ctx, wrapped, []byte("dk"))
	if err != nil {
		m.decryptFailed("unwrap", 0, err)
		return
	}
	if !bytes.Equal(u.ExposeKey(), key) || bytes.Equal(key, make([]byte, 32)) {
		m.t.Error("a data key came out as another")
	}
	u.Wipe()
	m.count("data keys", 1)
}
