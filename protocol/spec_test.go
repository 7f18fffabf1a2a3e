package protocol

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
)

// What follows is the scheme written a second time from docs/spec.md alone, with
// nothing of this package or of dprf in it: the vectors are checked against it, and
// games use it as the party that knows all keys.

func refH(label string, fields ...[]byte) [32]byte {
	in := append([]byte{byte(len(label))}, label...)
	return sha256.Sum256(append(in, bytes.Join(fields, nil)...))
}

func refU16(v int) []byte    { return binary.BigEndian.AppendUint16(nil, uint16(v)) }
func refU32(v int) []byte    { return binary.BigEndian.AppendUint32(nil, uint32(v)) }
func refU64(v uint64) []byte { return binary.BigEndian.AppendUint64(nil, v) }
func refVar(x []byte) []byte { return append(refU64(uint64(len(x))), x...) }

func refXOR(a, b []byte) []byte {
	out := bytes.Clone(a)
	for i := range out {
		out[i] ^= b[i]
	}
	return out
}

// refSets lists the sets D of n-t+1 nodes in lexicographic order.
func refSets(n, t int) (sets [][]int) {
	var grow func(set []int, from int)
	grow = func(set []int, from int) {
		if len(set) == n-t+1 {
			sets = append(sets, slices.Clone(set))
			return
		}
		for i := from; i <= n; i++ {
			grow(append(set, i), i+1)
		}
	}
	grow(nil, 1)
	return sets
}

// refAssign is the rule of section 4.1; it returns the node per key.
func refAssign(sets [][]int, q []int) []int {
	inQ := func(d []int) (in []int) {
		for _, i := range d {
			if slices.Contains(q, i) {
				in = append(in, i)
			}
		}
		return in
	}
	order := make([]int, len(sets))
	for k := range order {
		order[k] = k
	}
	slices.SortStableFunc(order, func(a, b int) int { return len(inQ(sets[a])) - len(inQ(sets[b])) })
	owner, load := make([]int, len(sets)), map[int]int{}
	for _, k := range order {
		in := inQ(sets[k])
		owner[k] = slices.MinFunc(in, func(a, b int) int { return load[a] - load[b] })
		load[owner[k]]++
	}
	return owner
}

func refDerive(key []byte, label string) []byte {
	out, err := hkdf.Key(sha256.New, key, nil, label, 32)
	if err != nil {
		panic(err)
	}
	return out
}

// refM is CBC-MAC over B(kind, slot, counter) and the two halves of x.
func refM(key []byte, kind, slot, counter int, x []byte) []byte {
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err)
	}
	in := slices.Concat([]byte{byte(kind)}, refU16(slot), refU32(counter), make([]byte, 9), x)
	state := make([]byte, 16)
	for len(in) > 0 {
		state = refXOR(state, in[:16])
		block.Encrypt(state, state)
		in = in[16:]
	}
	return state
}

func refMask(key, x []byte) []byte {
	mask := refDerive(key, "tae/v1/dprf/mask")
	return append(refM(mask, 1, 0, 0, x), refM(mask, 1, 0, 1, x)...)
}

func refTag(key []byte, mode int, x []byte) []byte {
	return refM(refDerive(key, "tae/v1/dprf/tag"), mode, 0, 0, x)
}

// refF is the XOR over all keys.
func refF(keys [][]byte, x []byte) []byte {
	sum := make([]byte, 32)
	for _, k := range keys {
		sum = refXOR(sum, refMask(k, x))
	}
	return sum
}

func refTags(keys [][]byte, mode int, x []byte) (all []byte) {
	for _, k := range keys {
		all = append(all, refTag(k, mode, x)...)
	}
	return all
}

func refOpenings(b []byte, n int) (s, c [][]byte, r []byte) {
	for k := 1; k <= n; k++ {
		sk := refH("tae/v1/open-secret", b, []byte{byte(k)})
		ck := refH("tae/v1/open", []byte{byte(k)}, sk[:])
		s, c = append(s, sk[:]), append(c, ck[:])
	}
	rh := refH("tae/v1/openings", []byte{byte(n)}, bytes.Join(c, nil))
	return s, c, rh[:]
}

func refCTR(key []byte, n int) []byte {
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err)
	}
	out := make([]byte, n)
	cipher.NewCTR(block, make([]byte, 16)).XORKeyStream(out, out)
	return out
}

// refKeystream is the keystream of a message's body of n bytes.
func refKeystream(rho []byte, n int) []byte {
	if n > 128 {
		key := refH("tae/v1/body-key", rho)
		return refCTR(key[:], n)
	}
	var out []byte
	for i := 0; len(out) < n; i++ {
		pad := refH("tae/v1/pad", rho, refU32(i))
		out = append(out, pad[:]...)
	}
	return out[:n]
}

// refRules are rules of the reader and of identities that controls switch off: each
// field removes one.
type refRules struct {
	noJ, noR, noKeyset          bool // left out of the session's context
	noAAD, noParams             bool // left out of the commitment
	noBody                      bool // the body left out of the commitment
	noBorn, noTags, noSignature bool // not checked by a reader
	noX0                        bool // not compared by a reader
	noCommitment                bool // the key commitment of a stream not compared
	lastBase, noPads            bool // layered: the last fitting base is taken; pads not compared
	anyCode                     bool // recrypt: the hash does not cover which encoding of a block the body holds

	format2 bool // no control: the body is read as format 2
}

// refSession names what an identity is made from.
type refSession struct {
	keyset []byte
	suite  int
	j, r   []byte
}

func (s *refSession) context() []byte { return s.contextWith(refRules{}) }

func (s refSession) contextWith(rules refRules) []byte {
	if rules.noJ {
		s.j = make([]byte, 32)
	}
	if rules.noR {
		s.r = make([]byte, 32)
	}
	if rules.noKeyset {
		s.keyset = make([]byte, 16)
	}
	h := refH("tae/v1/session", s.keyset, []byte{byte(s.suite)}, s.j, s.r)
	return h[:]
}

func refAD(params, aad []byte) []byte {
	h := refH("tae/v1/aad", params, refVar(aad))
	return h[:]
}

func refW(rho []byte, born int, hb, ad []byte) []byte {
	h := refH("tae/v1/fresh", rho, refU16(born), hb, ad)
	return h[:]
}

func refX(ctx, w []byte) []byte {
	h := refH("tae/v1/enc", ctx, w)
	return h[:]
}

var errRef = errors.New("does not verify")

// refCommit is w for a given body hash.
func refCommit(rules refRules, rho []byte, born int, hb, params, aad []byte) []byte {
	if rules.noAAD {
		aad = nil
	}
	if rules.noParams {
		params = make([]byte, 30)
	}
	if rules.noBody {
		hb = make([]byte, 32)
	}
	return refW(rho, born, hb, refAD(params, aad))
}

func refOpen(keys [][]byte, object, aad []byte) (m, j []byte, err error) {
	return refOpenWith(refRules{}, keys, object, aad)
}

// refOpenWith decrypts an object with all keys of its epoch: the whole reader of
// sections 6.3 and 7. The header's form is taken to be right.
func refOpenWith(rules refRules, keys [][]byte, object, aad []byte) (m, j []byte, err error) {
	params, rest := object[:30], object[30:]
	epoch, x0, flag, src, idSrc := binary.BigEndian.Uint16(rest), rest[2:34], rest[34], rest[35:37], rest[37:69]
	count := int(binary.BigEndian.Uint16(rest[69:]))
	tags, rest := rest[71:71+16*count], rest[71+16*count:]
	maskedValue, body := rest[:32], rest[32:]
	id := x0
	if flag == 1 {
		h := refH("tae/v1/moved", params[14:30], params[9:10], x0, src, idSrc)
		id = h[:]
	}
	if !rules.noTags && !bytes.Equal(tags, refTags(keys, int(params[10]), id)) {
		return nil, nil, errRef
	}
	secret := refXOR(maskedValue, refF(keys, id))
	rho, born := secret[:30], binary.BigEndian.Uint16(secret[30:])
	check := func(j, r, hb []byte) bool {
		ctx := refSession{params[14:30], int(params[9]), j, r}.contextWith(rules)
		fresh := rules.noBorn || flag == 0 && born == epoch || flag == 1 && born >= 1 && born <= binary.BigEndian.Uint16(src)
		return fresh && (rules.noX0 || bytes.Equal(x0, refX(ctx, refCommit(rules, rho, int(born), hb, params, aad))))
	}
	if Kind(params[11]) == KindMessage {
		p := refXOR(body, refKeystream(rho, len(body)))
		hb := refH("tae/v1/body", body)
		if !check(p[:32], p[32:64], hb[:]) {
			return nil, nil, errRef
		}
		return p[64:], p[:32], nil
	}
	return refOpenStream(rules, Kind(params[11]), rho, x0, body, check)
}

func refOpenStream(rules refRules, kind Kind, rho, x0, body []byte, check func(j, r, hb []byte) bool) (m, j []byte, err error) {
	commitment := refH("tae/v1/commit", rho)
	return refOpenBody(rules, kind, rho, func() []byte { return x0 }, body, commitment[:], "tae/v1/pipe", check)
}

// refOpenBody opens a stream's body with a key commitment of any length. first gives x_0
// after check has been called.
func refOpenBody(rules refRules, kind Kind, rho []byte, first func() []byte, body, commitment []byte, pipe string, check func(j, r, hb []byte) bool) (m, j []byte, err error) {
	size := len(commitment)
	if len(body) < size || !rules.noCommitment && !bytes.Equal(commitment, body[:size]) {
		return nil, nil, errRef
	}
	if rules.format2 {
		return refOpenSigned(kind, rho, commitment, body[size:], check)
	}
	key := refH("tae/v1/stream-key", rho)
	block, _ := aes.NewCipher(key[:])
	gcm, _ := cipher.NewGCM(block)
	lastMin := 16 + 1
	if kind == KindPipe {
		lastMin = 16 + 64
	}
	var stream, last []byte
	chunks, before := body[size:], body[:size]
	signed := func() bool { return true }
	for n := uint64(0); ; n++ {
		final := len(chunks) < 65536+16+lastMin
		length := 65536 + 16
		if final {
			length = len(chunks)
		}
		nonce := slices.Concat(make([]byte, 3), refU64(n), []byte{0})
		if final {
			nonce[11] = 1
		}
		p, err := gcm.Open(nil, nonce, chunks[:length], nil)
		if err != nil {
			return nil, nil, errRef
		}
		if final {
			last = p
			break
		}
		stream = append(stream, p...)
		chunks = chunks[length:]
		before = body[:len(before)+length]
	}
	hb := refH("tae/v1/body", body)
	if kind == KindPipe {
		hb = refH(pipe, commitment)
		end := len(last) - 64
		bodyHash, restHash := refH("tae/v1/pipe-body", before), refH("tae/v1/pipe-rest", last[:end])
		stream = append(stream, last[:end]...)
		signed = func() bool {
			digest := refH("tae/v1/pipe-end", first(), bodyHash[:], restHash[:])
			return rules.noSignature || ed25519.Verify(stream[:32], slices.Concat([]byte("\x0ftae/v1/pipe-end"), digest[:]), last[end:])
		}
	} else {
		stream = append(stream, last...)
	}
	if !check(stream[:32], stream[32:64], hb[:]) || !signed() {
		return nil, nil, errRef
	}
	return stream[64:], stream[:32], nil
}

// A victim is a client's object with everything that was sent for it.
type victim struct {
	object         []byte
	x, w, rho      []byte
	s, commitments [][]byte // all; an attacker reads only what its nodes were sent
	plaintext      []byte
}

// sealWith makes a message object with all keys in hand, under rules that may be off.
func (c *testCluster) sealWith(rules refRules, rho, b, j []byte, born int, m, aad []byte) victim {
	v := victim{rho: rho, plaintext: m}
	var r []byte
	v.s, v.commitments, r = refOpenings(b, c.cert.N)
	p := Params{Suite: SuiteTAE1, Mode: ModeSealed, Layers: c.cert.Layers, Keyset: c.cert.Keyset}
	params := p.Append(nil)
	plain := slices.Concat(j, r, m)
	body := refXOR(plain, refKeystream(rho, len(plain)))
	hb := refH("tae/v1/body", body)
	v.w = refCommit(rules, rho, born, hb[:], params, aad)
	v.x = refX(refSession{c.cert.Keyset[:], 1, j, r}.contextWith(rules), v.w)
	v.object = c.assemble(v.x, refXOR(append(bytes.Clone(rho), refU16(born)...), refF(c.rawKeys(), v.x)), body)
	return v
}

// assemble makes an object of this cluster's epoch around an identity.
func (c *testCluster) assemble(x, masked, body []byte) []byte {
	h := Header{Params: Params{Suite: SuiteTAE1, Mode: ModeSealed, Layers: c.cert.Layers, Keyset: c.cert.Keyset}, Epoch: c.cert.Epoch,
		Source: Source{X0: Identity(x)}, Proof: refTags(c.rawKeys(), 1, x), Masked: [32]byte(masked)}
	return append(h.Append(nil), body...)
}

// refMovedID is the identity of an object with a source, of 67 bytes.
func refMovedID(keyset []byte, suite int, source []byte) []byte {
	if source[32] == 0 {
		return source[:32]
	}
	h := refH("tae/v1/moved", keyset, []byte{byte(suite)}, source[:32], source[33:35], source[35:67])
	return h[:]
}

// refChild is the source after a move from an epoch.
func refChild(keyset []byte, suite, epoch int, source []byte) []byte {
	return slices.Concat(source[:32], []byte{1}, refU16(epoch), refMovedID(keyset, suite, source))
}

// refMove answers a TAE1 rotate request for one node.
func refMove(n, th, node int, old, made [][]byte, req []byte) []byte {
	detail, keyset, epoch := req[4] == 1, req[5:21], int(binary.BigEndian.Uint16(req[21:]))
	var q []int
	for _, i := range req[30:][:req[29]] {
		q = append(q, int(i))
	}
	sets := refSets(n, th)
	owner := refAssign(sets, q)
	mine := func(k int) bool { return detail && slices.Contains(sets[k], node) || !detail && owner[k] == node }
	var codes, out []byte
	size := 67 + 16*len(old)
	for items := req[30+len(q)+4+2:]; len(items) > 0; items = items[size:] {
		source, tags := items[:67], items[67:size]
		id := refMovedID(keyset, 1, source)
		next := refMovedID(keyset, 1, refChild(keyset, 1, epoch, source))
		sum, list, newTags := make([]byte, 32), []byte{}, []byte{}
		code := byte(0)
		for k := range old {
			if slices.Contains(sets[k], node) && !bytes.Equal(tags[16*k:][:16], refTag(old[k], 1, id)) {
				code = 12
			}
			if mine(k) {
				d := refXOR(refMask(old[k], id), refMask(made[k], next))
				sum, list, newTags = refXOR(sum, d), append(list, d...), append(newTags, refTag(made[k], 1, next)...)
			}
		}
		if !detail {
			list = sum
		}
		item := append(list, newTags...)
		if code != 0 {
			clear(item)
		}
		codes, out = append(codes, code), append(out, item...)
	}
	return slices.Concat([]byte{1, 0}, codes, out)
}

// refToken is a sealed token, from the parts of what it makes.
func refToken(suite int, header []byte, to int, id, proof, delta []byte) []byte {
	digest := refH("tae/v1/old-header", refVar(header))
	return slices.Concat([]byte("TAET\x01"), []byte{byte(suite), 1, 0, header[13]}, header[14:32], refU16(to), digest[:], id, proof, delta)
}
