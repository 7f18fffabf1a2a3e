package protocol

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/sig"
)

// A lost member of a TAE1 keyset is replaced by another node at the same index
// (docs/spec.md section 10.8). The keys of the live epochs do not change, and neither do
// objects; only the members that hold the keys change. Each live epoch gets a certificate
// of version 2. The members sign once for all of them.

const (
	replacementMagic   = "TAEN"
	replacementVersion = 1
	replacedVersion    = 2 // version of the encoding of a certificate

	labelReplacement = "tae/v1/replacement"
	labelReplaced    = "tae/v1/replaced-certificate"

	// MaxLiveEpochs and maxFormer bound the lists of a replacement.
	MaxLiveEpochs = 1000
	maxFormer     = 1024
)

// A LiveEpoch identifies the keys of an epoch, by the certificate under which they were
// made.
type LiveEpoch struct {
	Epoch   uint16
	Attempt uint16
	Digest  [32]byte
}

// A Replacement says which member is replaced, and which epochs are live. The new member
// is in the terms.
type Replacement struct {
	Index int      // of the member that is replaced
	Old   [32]byte // its node key
	Base  [32]byte // digest of the newest certificate before the replacement
	// Former are the node keys of earlier replaced members that held keys of the live
	// epochs, at any index, ascending. None of them may come back: at another index it
	// would hold the keys of two indices.
	Former [][32]byte
	Live   []LiveEpoch // ascending
}

// ErrReplacement reports terms or a certificate that do not replace a member of the
// keyset.
var ErrReplacement = errors.New("protocol: not a replacement of a member of this keyset")

// Epoch returns the newest of the live epochs, which is the active one.
func (r *Replacement) Epoch() uint16 { return r.Live[len(r.Live)-1].Epoch }

// live returns the entry of an epoch in Live.
func (r *Replacement) live(epoch uint16) (LiveEpoch, bool) {
	for _, e := range r.Live {
		if e.Epoch == epoch {
			return e, true
		}
	}
	return LiveEpoch{}, false
}

// gone reports whether the key is that of a replaced member.
func (r *Replacement) gone(key [32]byte) bool { return key == r.Old || slices.Contains(r.Former, key) }

func (r *Replacement) appendFormer(b []byte) []byte {
	for i := range r.Former {
		b = append(b, r.Former[i][:]...)
	}
	return b
}

func (r *Replacement) appendLive(b []byte) []byte {
	c := cryptobyte.NewBuilder(b)
	for i := range r.Live {
		c.AddUint16(r.Live[i].Epoch)
		c.AddUint16(r.Live[i].Attempt)
		c.AddBytes(r.Live[i].Digest[:])
	}
	return c.BytesOrPanic()
}

// digest returns what the members sign, once for all live epochs. t may be the terms of
// any of these epochs.
func (r *Replacement) digest(t *Terms) [32]byte {
	newest := *t
	newest.Epoch = r.Epoch()
	return labelhash.New(labelReplacement).Var(newest.Append(nil)).Byte(byte(r.Index)).Fixed(r.Old[:]).Fixed(r.Base[:]).
		Var(r.appendFormer(nil)).Var(r.appendLive(nil)).Sum()
}

// Append appends the canonical encoding.
func (r *Replacement) Append(b []byte) []byte {
	c := cryptobyte.NewBuilder(b)
	c.AddBytes([]byte(replacementMagic))
	c.AddUint8(replacementVersion)
	c.AddUint8(uint8(r.Index))
	c.AddBytes(r.Old[:])
	c.AddBytes(r.Base[:])
	c.AddUint16(uint16(len(r.Former)))
	c.AddBytes(r.appendFormer(nil))
	c.AddUint16(uint16(len(r.Live)))
	c.AddBytes(r.appendLive(nil))
	return c.BytesOrPanic()
}

// StartsReplacement reports whether b starts with an encoded replacement.
func StartsReplacement(b []byte) bool { return bytes.HasPrefix(b, []byte(replacementMagic)) }

// ReadReplacement parses a replacement at the start of b, and also returns the bytes that
// follow it. Whether it fits a keyset must be checked with that keyset's certificates.
func ReadReplacement(b []byte) (*Replacement, []byte, error) {
	s := cryptobyte.String(b)
	r := new(Replacement)
	if err := r.read(&s); err != nil {
		return nil, nil, err
	}
	return r, s, nil
}

func (r *Replacement) read(s *cryptobyte.String) error {
	var magic []byte
	var version, index uint8
	if !s.ReadBytes(&magic, len(replacementMagic)) || string(magic) != replacementMagic || !s.ReadUint8(&version) {
		return errors.New("protocol: not a replacement")
	}
	if version != replacementVersion {
		return fmt.Errorf("protocol: replacement of version %d, this program reads version %d", version, replacementVersion)
	}
	var former, live uint16
	ok := s.ReadUint8(&index) && s.CopyBytes(r.Old[:]) && s.CopyBytes(r.Base[:]) && s.ReadUint16(&former) && former <= maxFormer
	if ok {
		r.Index, r.Former = int(index), make([][32]byte, former)
	}
	for i := range r.Former {
		ok = ok && s.CopyBytes(r.Former[i][:])
	}
	if ok = ok && s.ReadUint16(&live) && live >= 1 && live <= MaxLiveEpochs; ok {
		r.Live = make([]LiveEpoch, live)
	}
	for i := range r.Live {
		e := &r.Live[i]
		ok = ok && s.ReadUint16(&e.Epoch) && s.ReadUint16(&e.Attempt) && s.CopyBytes(e.Digest[:])
	}
	if !ok {
		return errors.New("protocol: malformed replacement")
	}
	return r.validate()
}

// validate checks the rules that do not depend on a keyset.
func (r *Replacement) validate() error {
	if len(r.Live) < 1 || len(r.Live) > MaxLiveEpochs || len(r.Former) > maxFormer {
		return fmt.Errorf("protocol: a replacement names 1 to %d live epochs and at most %d former members", MaxLiveEpochs, maxFormer)
	}
	if err := sig.CheckPublicKey(r.Old[:]); err != nil {
		return fmt.Errorf("protocol: the replaced member: %w", err)
	}
	for i, key := range r.Former {
		if key == r.Old || i > 0 && bytes.Compare(key[:], r.Former[i-1][:]) <= 0 {
			return errors.New("protocol: the former members in a replacement must be sorted and exclude the replaced member")
		}
		if err := sig.CheckPublicKey(key[:]); err != nil {
			return fmt.Errorf("protocol: a former member: %w", err)
		}
	}
	for i, e := range r.Live {
		if e.Epoch < 1 || e.Attempt < 1 || i > 0 && e.Epoch <= r.Live[i-1].Epoch {
			return errors.New("protocol: the live epochs in a replacement must be sorted, with nonzero epochs and attempts")
		}
	}
	return nil
}

// NewReplacement returns the terms and the replacement with which newcomer takes the
// place of the member at index. live are the certificates of all live epochs, in any
// order.
func NewReplacement(live []*Certificate, index int, newcomer [32]byte, attempt uint16) (*Terms, *Replacement, error) {
	if len(live) == 0 {
		return nil, nil, ErrReplacement
	}
	live = slices.Clone(live)
	slices.SortFunc(live, func(a, b *Certificate) int { return int(a.Epoch) - int(b.Epoch) })
	base := live[len(live)-1]
	if index < 1 || index > base.N {
		return nil, nil, fmt.Errorf("%w: no member %d", ErrReplacement, index)
	}
	if at := base.Position(newcomer); at > 0 {
		return nil, nil, fmt.Errorf("%w: the new node is already a member, with index %d", ErrReplacement, at)
	}
	terms := base.Terms
	terms.Version++
	terms.Attempt = attempt
	terms.Members = slices.Clone(base.Members)
	r := &Replacement{Index: index, Old: base.Members[index-1], Base: base.Digest(), Former: former(live)}
	terms.Members[index-1] = newcomer
	for _, c := range live {
		r.Live = append(r.Live, LiveEpoch{c.Epoch, c.originTerms().Attempt, c.OriginDigest()})
	}
	if err := CheckReplacement(&terms, r, base); err != nil {
		return nil, nil, err
	}
	return &terms, r, nil
}

// former returns the keys of all members that were replaced while these epochs were live,
// ascending.
func former(live []*Certificate) (keys [][32]byte) {
	for _, c := range live {
		if r := c.Replacement; r != nil {
			keys = append(append(keys, r.Former...), r.Old)
		}
	}
	slices.SortFunc(keys, func(a, b [32]byte) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(keys)
}

// CheckReplacement checks the terms t of a replacement. They must be those of base, the
// newest certificate, with another member at r.Index, the next version and a later
// attempt.
//
// All members but the replaced one sign. With t = n no replacement is possible, since no
// other member holds the keys of the lost one.
func CheckReplacement(t *Terms, r *Replacement, base *Certificate) error {
	switch {
	case base.Suite != SuiteTAE1 || !t.same(&base.Terms) || t.N != base.N || t.T != base.T || t.Epoch != base.Epoch || r.Epoch() != base.Epoch:
		return ErrReplacement
	case t.T >= t.N:
		return fmt.Errorf("%w: with t = n no other node holds the keys of a lost member", ErrReplacement)
	case t.Version != base.Version+1 || t.Attempt <= base.Attempt:
		return fmt.Errorf("%w: version %d, attempt %d do not come after %d, %d", ErrReplacement, t.Version, t.Attempt, base.Version, base.Attempt)
	case r.Base != base.Digest() || r.Index < 1 || r.Index > t.N || r.Old != base.Members[r.Index-1]:
		return ErrReplacement
	}
	for i := range t.Members {
		if other := t.Members[i] != base.Members[i]; other != (i+1 == r.Index) {
			return fmt.Errorf("%w: it changes member %d", ErrReplacement, i+1)
		}
	}
	_, err := base.Replace(t, r)
	return err
}

// Replace returns the certificate that takes the place of c, the certificate of a live
// epoch, after a replacement. It is not signed yet.
func (c *Certificate) Replace(t *Terms, r *Replacement) (*Certificate, error) {
	n := &Certificate{Terms: *t, Checks: c.Checks, Origin: c.originTerms(), Replacement: r}
	n.Epoch = c.Epoch
	if err := n.validateReplaced(); err != nil {
		return nil, err
	}
	return n, nil
}

// originTerms returns the terms under which the keys were made.
func (c *Certificate) originTerms() *Terms {
	if c.Origin != nil {
		return c.Origin
	}
	return &c.Terms
}

// OriginDigest returns the digest of the certificate under which the keys were made. It
// identifies the keys: replacements do not change it.
func (c *Certificate) OriginDigest() [32]byte {
	o := Certificate{Terms: *c.originTerms(), Checks: c.Checks, KeyPoly: c.KeyPoly, SigPoly: c.SigPoly}
	return o.Digest()
}

// Session identifies the key generation that made the keys, whichever members hold them
// now.
func (c *Certificate) Session() dprf.Session { return c.originTerms().Session() }

// validateReplaced checks a certificate of version 2, except for its signatures. The keys
// must be those of a live epoch of the replacement. Each member that held them when they
// were made must still be a member at the same index, or be replaced for good.
func (c *Certificate) validateReplaced() error {
	r, o := c.Replacement, c.Origin
	if err := r.validate(); err != nil {
		return err
	}
	e, ok := r.live(c.Epoch)
	switch {
	case c.Suite != SuiteTAE1 || c.T >= c.N || !ok || r.Index < 1 || r.Index > c.N:
		return ErrReplacement
	case c.Version <= o.Version || o.Attempt != e.Attempt || !c.same(o) || c.N != o.N || c.T != o.T || c.Epoch != o.Epoch:
		return fmt.Errorf("%w: the keys of epoch %d have different parameters", ErrReplacement, c.Epoch)
	}
	if err := o.Validate(true); err != nil {
		return err
	}
	for _, e := range r.Live {
		if e.Attempt >= c.Attempt {
			return fmt.Errorf("%w: attempt %d does not come after %d, that of epoch %d", ErrReplacement, c.Attempt, e.Attempt, e.Epoch)
		}
	}
	for i, m := range c.Members {
		if r.gone(m) {
			return fmt.Errorf("%w: member %d was replaced earlier and held keys of a live epoch; use another node, or destroy those epochs first", ErrReplacement, i+1)
		}
		if was := o.Members[i]; was != m && (!r.gone(was) || o.Position(m) > 0) {
			return fmt.Errorf("%w: member %d of epoch %d had a different index, or is not listed as a former member", ErrReplacement, i+1, c.Epoch)
		}
	}
	if c.OriginDigest() != e.Digest {
		return fmt.Errorf("%w: the keys are not those of epoch %d", ErrReplacement, c.Epoch)
	}
	return nil
}

// appendOrigin appends what a certificate of version 2 has between its terms and its
// keys. The attempt of the original terms is not among it, since the list of live epochs
// has it.
func (c *Certificate) appendOrigin(b []byte) []byte {
	out := cryptobyte.NewBuilder(b)
	out.AddUint32(c.Origin.Version)
	for i := range c.Origin.Members {
		out.AddBytes(c.Origin.Members[i][:])
	}
	return c.Replacement.Append(out.BytesOrPanic())
}

func (c *Certificate) readOrigin(s *cryptobyte.String) error {
	o := c.Terms
	o.Members = make([][32]byte, c.N)
	ok := s.ReadUint32(&o.Version)
	for i := range o.Members {
		ok = ok && s.CopyBytes(o.Members[i][:])
	}
	if !ok {
		return errors.New("protocol: truncated epoch certificate")
	}
	c.Origin, c.Replacement = &o, new(Replacement)
	if err := c.Replacement.read(s); err != nil {
		return err
	}
	if e, ok := c.Replacement.live(c.Epoch); ok {
		o.Attempt = e.Attempt
	}
	return nil
}

// Matches checks terms and replacement against the certificates of the live epochs that
// the caller holds. They must be what NewReplacement makes of these: with exactly the
// same live epochs, and all former members.
func (r *Replacement) Matches(t *Terms, live []*Certificate) error {
	if r.Index < 1 || r.Index > len(t.Members) {
		return ErrReplacement
	}
	own, want, err := NewReplacement(live, r.Index, t.Members[r.Index-1], t.Attempt)
	switch {
	case err != nil:
		return err
	case !bytes.Equal(want.appendLive(nil), r.appendLive(nil)):
		return fmt.Errorf("%w: it lists epochs %s, but epochs %s are live on this node; first destroy on all members any epoch that some have destroyed", ErrReplacement, epochList(r.Live), epochList(want.Live))
	case !bytes.Equal(want.Append(nil), r.Append(nil)), !bytes.Equal(own.Append(nil), t.Append(nil)):
		return fmt.Errorf("%w: it omits a former member, or is based on a different certificate", ErrReplacement)
	}
	return nil
}

func epochList(live []LiveEpoch) string {
	var epochs []string
	for _, e := range live {
		epochs = append(epochs, fmt.Sprint(e.Epoch))
	}
	return strings.Join(epochs, ", ")
}
