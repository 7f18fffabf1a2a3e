package proofs

import (
	"crypto/aes"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/gtank/ristretto255"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/dprf/ristretto"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig/bls"
)

// This file has fixed keys, the servers that hold them, and the functions of sections 2 and 4 of
// the specification. Those are written out again, so that a mutant changes only the server.

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func u16(v int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(v)) }

// hash is H("tae/v1/" + label; fields).
func hash(label string, fields ...[]byte) []byte {
	label = "tae/v1/" + label
	sum := sha256.Sum256(slices.Concat([]byte{byte(len(label))}, []byte(label), slices.Concat(fields...)))
	return sum[:]
}

// named returns 32 bytes that depend on the name alone.
func named(name string) []byte { return hash("test", []byte(name)) }

var keysetID = named("keyset")[:16]

type keyset struct {
	suite        protocol.Suite
	n, t, layers int
}

func (k keyset) generation() uint32 {
	if k.suite == protocol.SuiteTAE3 {
		return 1
	}
	return 0
}

// server returns a node that holds the epochs 1 to active, and allows everything.
func (k keyset) server(node, active int) *protocol.Server {
	served := &protocol.ServedKeyset{Epochs: map[uint16]*protocol.Epoch{}}
	for epoch := 1; epoch <= active; epoch++ {
		served.Active = k.epoch(node, epoch)
		served.Epochs[uint16(epoch)] = served.Active
	}
	served.Active.State = protocol.EpochActive
	return protocol.NewServer(node, policy(true), map[protocol.KeysetID]*protocol.ServedKeyset{protocol.KeysetID(keysetID): served})
}

func policy(mayDecrypt bool) protocol.Gate {
	return func(_ protocol.Caller, _ string, op protocol.Op, _ int) *protocol.Refusal {
		if op == protocol.OpDecrypt && !mayDecrypt {
			return &protocol.Refusal{Code: protocol.CodeDenied}
		}
		return nil
	}
}

func (k keyset) epoch(node, epoch int) *protocol.Epoch {
	cert := &protocol.Certificate{Terms: protocol.Terms{
		Keyset: protocol.KeysetID(keysetID), Name: "model", Suite: k.suite, N: k.n, T: k.t,
		Modes: protocol.ModesOf(protocol.ModeSealed, protocol.ModeLayered, protocol.ModeLattice, protocol.ModeRecrypt), Layers: uint8(k.layers),
		Limits: protocol.Limits{MaxBatch: 1}, Version: 1, Epoch: uint16(epoch), Attempt: 1, Generation: k.generation()}}
	e := &protocol.Epoch{Certificate: cert, State: protocol.EpochRetired}
	if k.suite == protocol.SuiteTAE1 {
		var held []secret.Bytes
		for _, key := range cert.Layout().HeldBy(node) {
			held = append(held, secret.New(replicatedKey(epoch, key)))
		}
		e.Share = must(dprf.NewShare(cert.Layout(), node, held))
		return e
	}
	for degree := range k.t {
		c := coefficient(epoch, degree)
		cert.KeyPoly = append(cert.KeyPoly, [32]byte(ristretto255.NewElement().ScalarBaseMult(scalar(c)).Encode(nil)))
		cert.SigPoly = append(cert.SigPoly, signingKey(c).Public())
	}
	if err := cert.Prepare(); err != nil {
		panic(err)
	}
	share := k.shamirShare(epoch, node)
	e.TAE3 = &protocol.TAE3Epoch{
		Share:   must(dprf.NewDDHShare(cert.Params(), node, secret.New(scalar(share).Encode(nil)))),
		SigKey:  signingKey(share),
		NodeKey: ed25519.NewKeyFromSeed(named("node key")),
	}
	return e
}

// The keys and functions of TAE1.

func replicatedKey(epoch, key int) []byte { return named(fmt.Sprint("key ", key, " of epoch ", epoch)) }

// holders returns the sets of n-t+1 nodes, by key number.
func (k keyset) holders() [][]int {
	var all [][]int
	var extend func(set []int, from int)
	extend = func(set []int, from int) {
		if len(set) == k.n-k.t+1 {
			all = append(all, slices.Clone(set))
			return
		}
		for node := from; node <= k.n; node++ {
			extend(append(set, node), node+1)
		}
	}
	extend(nil, 1)
	return all
}

func (k keyset) heldKeys(node int) (keys []int) {
	for key, set := range k.holders() {
		if slices.Contains(set, node) {
			keys = append(keys, key)
		}
	}
	return keys
}

// cbcMAC is M(HKDF(key, use), B(kind, slot, counter), x).
func cbcMAC(key []byte, use string, kind, slot, counter int, x []byte) []byte {
	block := must(aes.NewCipher(must(hkdf.Key(sha256.New, key, nil, "tae/v1/dprf/"+use, 32))))
	message := slices.Concat([]byte{byte(kind)}, u16(slot), u16(0), u16(counter), make([]byte, 9), x)
	state := make([]byte, aes.BlockSize)
	for part := range slices.Chunk(message, aes.BlockSize) {
		subtle.XORBytes(state, state, part)
		block.Encrypt(state, state)
	}
	return state
}

func (in input) maskOfKey(key int) []byte {
	raw, kind := replicatedKey(in.epoch, key), 1
	if in.slot > 0 {
		kind = 2
	}
	return append(cbcMAC(raw, "mask", kind, in.slot, 0, in.identity), cbcMAC(raw, "mask", kind, in.slot, 1, in.identity)...)
}

func (t tag) underKey(key int) []byte {
	return cbcMAC(replicatedKey(t.epoch, key), "tag", int(t.mode), 0, 0, t.identity)
}

// The keys and functions of TAE3. One polynomial with small coefficients serves both groups.

func coefficient(epoch, degree int) uint64 { return uint64(1000*(epoch+1) + degree) }

func (k keyset) shamirShare(epoch, node int) (share uint64) {
	for degree := k.t - 1; degree >= 0; degree-- {
		share = share*uint64(node) + coefficient(epoch, degree)
	}
	return share
}

func scalar(v uint64) *ristretto255.Scalar {
	var wide [64]byte
	binary.LittleEndian.PutUint64(wide[:], v)
	return ristretto255.NewScalar().FromUniformBytes(wide[:])
}

func signingKey(v uint64) *bls.KeyShare {
	return must(bls.NewKeyShare(secret.New(binary.BigEndian.AppendUint64(make([]byte, 24), v))))
}

// element is V_i(x) of section 4.5.
func (k keyset) element(node int, in input) *ristretto255.Element {
	if in.slot != 0 {
		panic("tae3 has no slots in its PRF inputs")
	}
	delta := uint64(1)
	for i := 2; i < k.n; i++ {
		delta *= uint64(i)
	}
	factor := ristretto255.NewScalar().Invert(scalar(delta))
	factor.Multiply(factor, scalar(k.shamirShare(in.epoch, node)))
	point := ristretto.HashToGroup(ristretto255.NewElement(), in.identity, []byte("tae/v1/ddh-ristretto255_XMD:SHA-512_R255MAP_RO_"))
	return point.ScalarMult(factor, point)
}

// signature returns a node's partial signature on the tree whose only leaf is the tag's identity.
// That of node 0 is the whole signature.
func (k keyset) signature(node int, t tag) []byte {
	root := hash("leaf", []byte{byte(t.mode)}, t.identity)
	signed := hash("tae3-batch", keysetID, []byte{byte(k.suite)}, u16(t.epoch), u16(1), root)
	encoded := must(signingKey(k.shamirShare(t.epoch, node)).Sign(signed)).Bytes()
	return encoded[:]
}
