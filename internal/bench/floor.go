package bench

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"

	"github.com/gtank/ristretto255"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/dprf/ristretto"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig/bls"
)

// floor is a keyset in one place: the calls of client and nodes for a batch, one after
// the other in one goroutine, without a network. What the cryptography costs when it is
// all that there is. A dealer makes the keys.
type floor struct {
	reader  protocol.Reader
	cert    *protocol.Certificate
	servers []*protocol.Server // by node
	author  *protocol.Author
	key     ed25519.PrivateKey // of the client
	members []ed25519.PrivateKey
	caller  protocol.Caller
	quorum  dprf.Set
	keys3   []*protocol.TAE3Epoch // by node
}

func newFloor(suite protocol.Suite, p dprf.Params) (*floor, error) {
	pub, priv, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	f := &floor{key: priv, author: &protocol.Author{Key: protocol.ClientKey(pub), KeyHash: protocol.HashPrivateKey(priv)},
		caller: protocol.Caller{Key: protocol.ClientKey(pub)}, servers: make([]*protocol.Server, p.N+1), quorum: 1<<p.T - 1}
	cert := &protocol.Certificate{Terms: protocol.Terms{Name: "floor", Suite: suite, N: p.N, T: p.T, Modes: protocol.ModesOf(protocol.ModeSealed),
		Limits: protocol.Limits{MaxBatch: protocol.MaxBatchLimit, ObjectsLog2: protocol.ObjectsLog2}, Version: 1, Epoch: 1, Attempt: 1}}
	_, _ = rand.Read(cert.Keyset[:])
	for range p.N {
		pub, priv, err := ed25519.GenerateKey(nil)
		if err != nil {
			return nil, err
		}
		cert.Members = append(cert.Members, [32]byte(pub))
		f.members = append(f.members, priv)
	}
	f.cert = cert
	if suite == protocol.SuiteTAE3 {
		return f, f.deal3()
	}
	return f, f.deal1()
}

func (f *floor) serve(node int, e *protocol.Epoch) {
	if f.cert.Signatures == nil {
		for _, m := range f.members {
			f.cert.Signatures = append(f.cert.Signatures, f.cert.Sign(m))
		}
	}
	e.Certificate, e.Encoded, e.State = f.cert, f.cert.Append(nil), protocol.EpochActive
	allow := func(protocol.Caller, string, protocol.Op, int) *protocol.Refusal { return nil }
	f.servers[node] = protocol.NewServer(node, allow, map[protocol.KeysetID]*protocol.ServedKeyset{
		f.cert.Keyset: {Active: e, Epochs: map[uint16]*protocol.Epoch{1: e}}})
}

func (f *floor) deal1() error {
	if err := f.cert.Prepare(); err != nil {
		return err
	}
	layout := f.cert.Layout()
	f.cert.Checks = make([][32]byte, layout.Keys()) // of no keys: nobody compares them here
	keys := make([][dprf.KeySize]byte, layout.Keys())
	for i := range keys {
		_, _ = rand.Read(keys[i][:])
	}
	for node := 1; node <= f.cert.N; node++ {
		var held []secret.Bytes
		for _, key := range layout.HeldBy(node) {
			held = append(held, secret.Copy(keys[key][:]))
		}
		share, err := dprf.NewShare(layout, node, held)
		if err != nil {
			return err
		}
		f.serve(node, &protocol.Epoch{Share: share})
	}
	return nil
}

func (f *floor) deal3() error {
	f.cert.Generation = 1
	p := f.cert.Params()
	poly := make([]*ristretto255.Scalar, p.T)
	sigPoly := make([]*bls.Scalar, p.T)
	for i := range p.T {
		var b [64]byte
		_, _ = rand.Read(b[:])
		poly[i] = ristretto255.NewScalar().FromUniformBytes(b[:])
		var c [dprf.ElementSize]byte
		ristretto255.NewElement().ScalarBaseMult(poly[i]).Encode(c[:0])
		f.cert.KeyPoly = append(f.cert.KeyPoly, c)
		group := bls.KeyGroup{}
		sigPoly[i] = group.Scalar().Pick(group.RandomStream()).(*bls.Scalar)
		d, err := group.Point().Mul(sigPoly[i], nil).MarshalBinary()
		if err != nil {
			return err
		}
		f.cert.SigPoly = append(f.cert.SigPoly, [bls.PublicKeySize]byte(d))
	}
	if err := f.cert.Prepare(); err != nil {
		return err
	}
	f.keys3 = make([]*protocol.TAE3Epoch, p.N+1)
	for node := 1; node <= p.N; node++ {
		x := new(ristretto.Scalar).SetInt64(int64(node)).(*ristretto.Scalar).Inner()
		v := ristretto255.NewScalar()
		s := new(bls.Scalar)
		s.Zero()
		for i := p.T - 1; i >= 0; i-- {
			v.Multiply(v, x)
			v.Add(v, poly[i])
			s.Mul(s, new(bls.Scalar).SetInt64(int64(node)))
			s.Add(s, sigPoly[i])
		}
		share, err := dprf.NewDDHShare(p, node, secret.New(v.Encode(nil)))
		if err != nil {
			return err
		}
		b, err := s.MarshalBinary()
		if err != nil {
			return err
		}
		key, err := bls.NewKeyShare(secret.New(b))
		if err != nil {
			return err
		}
		f.keys3[node] = &protocol.TAE3Epoch{Share: share, SigKey: key, NodeKey: f.members[node-1]}
	}
	f.forget()
	return nil
}

// forget has the nodes forget which signatures of tae3 objects they have verified.
func (f *floor) forget() {
	for node, k := range f.keys3 {
		if k != nil {
			f.serve(node, &protocol.Epoch{TAE3: &protocol.TAE3Epoch{Share: k.Share, SigKey: k.SigKey, NodeKey: k.NodeKey}})
		}
	}
}

// encrypt does the whole work for one request.
func (f *floor) encrypt(messages []protocol.Message) ([][]byte, error) {
	author := *f.author
	e, err := protocol.EncryptMessages(f.cert, &author, messages)
	if err != nil {
		return nil, err
	}
	defer e.Wipe()
	if f.cert.Suite == protocol.SuiteTAE3 {
		r, err := e.VerifiedRound(f.quorum)
		if err != nil {
			return nil, err
		}
		for _, node := range f.quorum.Nodes() {
			if err := r.Add(node, f.servers[node].Handle(f.caller, r.Request(node))); err != nil {
				return nil, err
			}
		}
		return e.Objects(), nil
	}
	r, err := e.Round(f.quorum, false)
	if err != nil {
		return nil, err
	}
	for _, node := range f.quorum.Nodes() {
		if err := r.Add(node, f.servers[node].Handle(f.caller, r.Request(node))); err != nil {
			return nil, err
		}
	}
	return e.Objects(), r.Finish()
}

// decrypter is a round of a decryption of either suite.
type decrypter interface {
	Request() []byte
	Add(node int, answer []byte) error
	Unmask(i int) (protocol.Opened, error)
}

func (f *floor) decrypt(objects [][]byte) error {
	parsed := make([]protocol.Header, len(objects))
	headers := make([]*protocol.Header, len(objects))
	bodies := make([][]byte, len(objects))
	size := 0
	for i, o := range objects {
		var err error
		headers[i] = &parsed[i]
		if bodies[i], err = headers[i].Parse(o); err != nil {
			return err
		}
		size += len(bodies[i])
	}
	d, err := protocol.NewDecryption(f.cert, headers)
	if err != nil {
		return err
	}
	var r decrypter
	if f.cert.Suite == protocol.SuiteTAE3 {
		r, err = d.VerifiedRound(f.quorum, false)
	} else {
		r, err = d.Round(f.quorum, false)
	}
	if err != nil {
		return err
	}
	req := r.Request()
	for _, node := range f.quorum.Nodes() {
		if err := r.Add(node, f.servers[node].Handle(f.caller, req)); err != nil {
			return err
		}
	}
	f.reader.Reset(size)
	const atOnce = 16 // as the client does
	var opened [atOnce]protocol.Opened
	var in [atOnce]protocol.Body
	var out [atOnce]protocol.Plaintext
	for from := 0; from < len(headers); from += atOnce {
		n := min(atOnce, len(headers)-from)
		for k := range n {
			if opened[k], err = r.Unmask(from + k); err != nil {
				return err
			}
			in[k] = protocol.Body{Opened: &opened[k], Data: bodies[from+k]}
		}
		f.reader.Messages(in[:n], out[:n])
		for k := range n {
			if out[k].Err != nil {
				return errors.Join(errors.New("the in-process baseline cannot decrypt its own object"), out[k].Err)
			}
		}
	}
	return nil
}
