package protocol

import (
	"bytes"
	"crypto/rand"
	"crypto/subtle"
	"slices"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/crypto/labelhash"
)

const labelSample = "tae/v1/spot-check"

// A Sample is one item of a finished TAE1 encryption, kept to be repeated in detail (section
// 8.13). It holds neither rho nor a mask. But with the client's key its opening secrets open
// every object of the request, so Wipe it. Not safe for concurrent use.
//
// Do not log it: fmt can show its secrets.
type Sample struct {
	e      Encryption
	quorum dprf.Set
	owner  *dprf.Assignment
	hashes map[int][32]byte // of each node's response for the item
}

// Sample returns item i of a round. Call it when Done returns true, or after FinishWith.
func (r *EncryptRound) Sample(i int) *Sample {
	if !r.Done() {
		panic("internal error: a sample of an unfinished round")
	}
	e := r.e
	item := sealing{w: e.items[i].w}
	if ring := e.items[i].ring; ring != nil {
		item.ring = &ringSealing{opening: Opening{R: ring.opening.R}}
	}
	s := &Sample{quorum: r.quorum, owner: r.owner, hashes: map[int][32]byte{}}
	s.e = Encryption{cert: e.cert, layout: e.layout, shared: e.shared, items: []sealing{item}}
	s.e.open = openings{secrets: slices.Clone(e.open.secrets), commitments: bytes.Clone(e.open.commitments)}
	for _, node := range r.quorum.Nodes() {
		if r.detail {
			s.hashes[node] = r.summedHash(i, r.owner.Keys(node), dprf.SetOf(node))
		} else {
			s.hashes[node] = responseHash(r.item(node, i))
		}
	}
	return s
}

// Probe returns a sample that repeats nothing: its round only compares the nodes with each other.
// Its w is zero. That is the commitment of no object, which a node can tell by IsProbe.
func Probe(cert *Certificate) *Sample {
	var b [32]byte
	defer clear(b[:])
	rand.Read(b[:])
	s := new(Sample)
	s.e.start(cert, ModeSealed, new(Author), KindMessage, 1, &b)
	return s
}

// IsProbe reports whether a well-formed request is that of a Probe, and so yields no object.
func IsProbe(req []byte) bool {
	s, ok := GlanceAt(req)
	oneSealed := ok && s.Op == OpEncrypt && s.Suite == SuiteTAE1 && s.Mode == ModeSealed && s.Items == 1
	return oneSealed && bytes.HasSuffix(req, make([]byte, 32))
}

func responseHash(item []byte) [32]byte { return labelhash.New(labelSample).Var(item).Sum() }

// Certificate returns the certificate under which the item was encrypted.
func (s *Sample) Certificate() *Certificate { return s.e.cert }

// Wipe erases the opening secrets.
func (s *Sample) Wipe() { s.e.Wipe() }

// Round starts asking all nodes for the item in detail. To them it is a hedge. The round makes
// no object: call Compare, and not Finish.
func (s *Sample) Round() (*EncryptRound, error) {
	r, err := s.e.Round(s.e.layout.All(), true)
	r.sample = s
	return r, err
}

// Compare compares the responses that a round with detail has so far, which must be t or more.
// If the round repeats a sample, it also compares them with the original responses. It returns
// nil if all agree.
func (r *EncryptRound) Compare() *DisputeError {
	var disputes []Dispute
	if report := r.compare(); report != nil {
		disputes = report.Disputes
	}
	agreed := disputes == nil
	if r.sample != nil {
		for _, node := range r.sample.quorum.Nodes() {
			switch {
			case r.got.Has(node):
				// The other holders were compared with its details above.
				if self := dprf.SetOf(node); !r.reproduces(node, self) {
					disputes = append(disputes, Dispute{Holders: self, Liars: self})
				}
			case agreed && !r.reproduces(node, r.got): // so a node does not escape by silence
				disputes = append(disputes, r.disputeWithSilent(node))
			}
		}
	}
	if disputes == nil {
		return nil
	}
	return &DisputeError{disputes}
}

// reproduces reports whether the details of the witnesses add up to the node's original response.
// The witnesses must hold all keys that were assigned to the node, as any t nodes do.
func (r *EncryptRound) reproduces(node int, witnesses dprf.Set) bool {
	got := r.summedHash(0, r.sample.owner.Keys(node), witnesses)
	want := r.sample.hashes[node]
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1
}

// summedHash returns the hash of the response without detail for these keys of item i, from the
// details of the witnesses.
func (r *EncryptRound) summedHash(i int, keys []int, witnesses dprf.Set) [32]byte {
	item := make([]byte, r.form.perKey(), r.form.itemSize(len(keys), false))
	defer clear(item[:cap(item)])
	for _, key := range keys {
		values, tag := r.detailParts((r.layout.Set(key) & witnesses).First(), i, key)
		r.form.add(item[:r.form.perKey()], values)
		item = append(item, tag...)
	}
	return responseHash(item)
}

// disputeWithSilent describes an original response that the others, who agree, do not reproduce.
// Its hash does not show for which key. So the node is named only if it is outvoted by the rule of
// section 8.6 for each of them.
func (r *EncryptRound) disputeWithSilent(node int) Dispute {
	d := Dispute{Holders: dprf.SetOf(node)}
	outvoted := r.layout.T > 1
	for _, key := range r.sample.owner.Keys(node) {
		others := r.layout.Set(key) & r.got
		d.Holders |= others
		if others.Size() < r.layout.T {
			outvoted = false
		}
	}
	if outvoted {
		d.Liars = dprf.SetOf(node)
	}
	return d
}

// FinishWith is Finish for a round with detail, from the responses of the given nodes alone.
// They must be t or more, and must all have responded. Leaving out the Liars of a comparison
// takes 2t-1 responses; with fewer, it returns that comparison's *DisputeError.
func (r *EncryptRound) FinishWith(nodes dprf.Set) error {
	if !r.detail || r.sample != nil || nodes&^r.got != 0 {
		panic("internal error: FinishWith without the detailed responses of these nodes")
	}
	if nodes != r.got && r.got.Size() < 2*r.layout.T-1 {
		if report := r.Compare(); report != nil && report.Liars() != 0 {
			return report
		}
	}
	owner, err := r.layout.Assign(nodes)
	if err != nil {
		return err
	}
	r.owner = owner
	r.quorum, r.got = nodes, nodes
	return r.Finish()
}
