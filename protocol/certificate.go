package protocol

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/sig"
	"github.com/tae/tae/sig/bls"
)

const (
	certMagic   = "TAEC"
	certVersion = 1

	labelTerms       = "tae/v1/terms"
	labelCertificate = "tae/v1/epoch-certificate"

	// MaxLayers bounds the slots of a layered object. With 62 layers, the 96-byte key
	// commitment of its body still gives about 128 bits of security.
	MaxLayers = 62
	// MaxBatchLimit bounds the items of one request in every keyset.
	MaxBatchLimit = 1024
	// ObjectsLog2 is the nominal number of objects that are made or rotated in an epoch, 2^36.
	// The birthday term of TAE1 is then 2^-52 to 2^-40, by mode. Nobody counts objects;
	// docs/concepts.md has the usage limits.
	ObjectsLog2 = 36
)

// Limits are the limits of a keyset, which its members agreed to.
type Limits struct {
	MaxBatch    uint16 // items of one request, 1 to MaxBatchLimit
	ObjectsLog2 uint8  // objects per epoch, as a power of two; not enforced
}

// Terms are what the members of a keyset agree to before they make an epoch's keys.
// Members are in the order of their indices 1..n.
type Terms struct {
	Keyset     KeysetID
	Name       string
	Suite      Suite
	N, T       int
	Modes      Modes
	Layers     uint8 // slots of a layered object; 0 when layered is not offered
	Limits     Limits
	Version    uint32 // of the keyset; each replacement and each resharing raises it
	Epoch      uint16 // from 1
	Attempt    uint16 // from 1
	Generation uint32 // of the shares; 0 in TAE1
	Members    [][32]byte
}

// Validate checks every rule on terms (section 5). allowOne admits t = 1.
func (t *Terms) Validate(allowOne bool) error {
	if err := CheckName(t.Name); err != nil {
		return err
	}
	if err := t.validateSuite(allowOne); err != nil {
		return err
	}
	if len(t.Members) != t.N {
		return fmt.Errorf("protocol: %d members listed, n = %d", len(t.Members), t.N)
	}
	seen := map[[32]byte]int{}
	for i, m := range t.Members {
		if err := checkMemberKey(m); err != nil {
			return fmt.Errorf("protocol: member %d: %w", i+1, err)
		}
		if j := seen[m]; j != 0 {
			return fmt.Errorf("protocol: members %d and %d have the same key", j, i+1)
		}
		seen[m] = i + 1
	}
	if t.Modes == 0 || t.Modes>>4 != 0 {
		return fmt.Errorf("protocol: invalid modes %08b: expected one or more of sealed, layered, lattice and recrypt", t.Modes)
	}
	if layered := t.Modes.Has(ModeLayered); layered != (t.Layers > 0) || t.Layers > MaxLayers {
		return fmt.Errorf("protocol: %d layers: must be 1 to %d with mode layered, and 0 otherwise", t.Layers, MaxLayers)
	}
	if t.Modes.Has(ModeLattice) && t.Suite == SuiteTAE1 {
		if size := shapeRotate.of(ModeLattice, 0).size(1, t.Params().Held(), true); size > MaxAnswer {
			return fmt.Errorf("protocol: mode lattice with n = %d, t = %d: nodes hold %d keys, and a cross-checked response would take %d bytes (limit %d); choose other modes", t.N, t.T, t.Params().Held(), size, MaxAnswer)
		}
	}
	if t.Limits.MaxBatch < 1 || t.Limits.MaxBatch > MaxBatchLimit {
		return fmt.Errorf("protocol: limit of %d items per request: must be 1 to %d", t.Limits.MaxBatch, MaxBatchLimit)
	}
	if t.Limits.ObjectsLog2 < 1 || t.Limits.ObjectsLog2 > ObjectsLog2 {
		return fmt.Errorf("protocol: 2^%d objects per epoch: must be 2^1 to 2^%d", t.Limits.ObjectsLog2, ObjectsLog2)
	}
	if t.Version < 1 || t.Epoch < 1 || t.Attempt < 1 {
		return errors.New("protocol: version, epoch and attempt start at 1")
	}
	return nil
}

// Params returns n and t.
func (t *Terms) Params() dprf.Params { return dprf.Params{N: t.N, T: t.T} }

func (t *Terms) validateSuite(allowOne bool) error {
	switch t.Suite {
	case SuiteTAE1:
		if t.Generation != 0 {
			return errors.New("protocol: a tae1 keyset must have generation 0")
		}
		return t.Params().Validate(allowOne)
	case SuiteTAE3:
		if t.Generation < 1 {
			return errors.New("protocol: generations of tae3 start at 1")
		}
		if t.Modes&^ModesOf(ModeLayered) != ModesOf(ModeSealed) {
			return errors.New("protocol: the modes of a tae3 keyset must be sealed, or sealed and layered")
		}
		if t.T == 1 {
			return fmt.Errorf("%w: tae3 needs t >= 2", dprf.ErrThreshold) // with t = 1 every node would hold the whole key
		}
		return t.Params().ValidateThreshold(allowOne)
	}
	return fmt.Errorf("protocol: %v is not supported by this version; use tae1 or tae3", t.Suite)
}

// Append appends the canonical encoding of the terms.
func (t *Terms) Append(b []byte) []byte {
	c := cryptobyte.NewBuilder(b)
	c.AddBytes(t.Keyset[:])
	c.AddUint8LengthPrefixed(func(c *cryptobyte.Builder) { c.AddBytes([]byte(t.Name)) })
	c.AddUint8(uint8(t.Suite))
	c.AddUint8(uint8(t.N))
	c.AddUint8(uint8(t.T))
	c.AddUint8(uint8(t.Modes))
	c.AddUint8(t.Layers)
	c.AddUint16(t.Limits.MaxBatch)
	c.AddUint8(t.Limits.ObjectsLog2)
	c.AddUint32(t.Version)
	c.AddUint16(t.Epoch)
	c.AddUint16(t.Attempt)
	c.AddUint32(t.Generation)
	for i := range t.Members {
		c.AddBytes(t.Members[i][:])
	}
	return c.BytesOrPanic()
}

func (t *Terms) read(s *cryptobyte.String) bool {
	var name cryptobyte.String
	var suite, n, th, modes uint8
	ok := s.CopyBytes(t.Keyset[:]) && s.ReadUint8LengthPrefixed(&name) &&
		s.ReadUint8(&suite) && s.ReadUint8(&n) && s.ReadUint8(&th) && s.ReadUint8(&modes) && s.ReadUint8(&t.Layers) &&
		s.ReadUint16(&t.Limits.MaxBatch) && s.ReadUint8(&t.Limits.ObjectsLog2) &&
		s.ReadUint32(&t.Version) && s.ReadUint16(&t.Epoch) && s.ReadUint16(&t.Attempt) && s.ReadUint32(&t.Generation)
	if !ok {
		return false
	}
	t.Name, t.Suite, t.N, t.T, t.Modes = string(name), Suite(suite), int(n), int(th), Modes(modes)
	t.Members = make([][32]byte, t.N)
	for i := range t.Members {
		if !s.CopyBytes(t.Members[i][:]) {
			return false
		}
	}
	return true
}

// ParseTerms parses and validates terms. It accepts t = 1; the caller decides whether to
// allow that.
func ParseTerms(b []byte) (*Terms, error) {
	t, rest, err := ReadTerms(b)
	if err == nil && len(rest) > 0 {
		err = errTerms
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

var errTerms = errors.New("protocol: malformed keyset parameters")

// ReadTerms is ParseTerms for terms at the start of b. It also returns the bytes that
// follow them.
func ReadTerms(b []byte) (*Terms, []byte, error) {
	s := cryptobyte.String(b)
	t := new(Terms)
	if !t.read(&s) {
		return nil, nil, errTerms
	}
	if err := t.Validate(true); err != nil {
		return nil, nil, err
	}
	return t, s, nil
}

// Digest returns the hash of the terms, which all members of an attempt sign. It goes
// into every statement of key generation and into the keys.
func (t *Terms) Digest() [32]byte { return labelhash.New(labelTerms).Var(t.Append(nil)).Sum() }

// Session identifies the key generation under these terms.
func (t *Terms) Session() dprf.Session {
	return dprf.Session{Keyset: t.Keyset, Epoch: t.Epoch, Attempt: t.Attempt, Proposal: t.Digest()}
}

// Layout returns which member holds which keys of TAE1. The terms must be valid, as
// parsed terms are.
func (t *Terms) Layout() *dprf.Layout {
	l, err := dprf.NewLayout(dprf.Params{N: t.N, T: t.T})
	if err != nil {
		panic("internal error: layout of unchecked terms: " + err.Error())
	}
	return l
}

// A Certificate proves that all members hold the keys of an epoch. Each member signed the
// terms and the public values of the keys, after it had stored its own keys. Only
// complete certificates are encoded.
type Certificate struct {
	Terms
	Checks [][32]byte // TAE1: a key-check value for each key, in the order of key numbers
	// KeyPoly and SigPoly are the public polynomials of TAE3, with t coefficients each:
	// of the key of the function, and of the signature key.
	KeyPoly    [][dprf.ElementSize]byte
	SigPoly    [][bls.PublicKeySize]byte
	Signatures [][sig.Size]byte

	// Origin and Replacement are set for a TAE1 epoch after a member was replaced: the
	// terms under which the keys were made, and the replacement.
	Origin      *Terms
	Replacement *Replacement

	joint []jointEpoch // set after a reshare of several epochs

	public *publicKeys  // made by Prepare, TAE3
	layout *dprf.Layout // made by Prepare, TAE1
}

// Digest returns a hash that identifies the certificate. The members sign it, except
// after a replacement or a joint reshare, when they sign one digest for all live epochs.
func (c *Certificate) Digest() [32]byte {
	if c.Replacement != nil {
		signed := c.Replacement.digest(&c.Terms)
		return labelhash.New(labelReplaced).Fixed(signed[:]).Uint16(c.Epoch).Sum()
	}
	if c.joint != nil {
		signed := c.jointDigest()
		return labelhash.New(labelJointCertificate).Fixed(signed[:]).Uint16(c.Epoch).Sum()
	}
	h := labelhash.New(labelCertificate).Var(c.Terms.Append(nil))
	if c.Suite == SuiteTAE3 {
		return h.Uint32(uint32(len(c.KeyPoly))).Fixed(c.appendKeys(nil)).Sum()
	}
	return h.Uint32(uint32(len(c.Checks))).Fixed(c.appendKeys(nil)).Sum()
}

// signed returns the label and the digest that the members sign.
func (c *Certificate) signed() (label string, digest [32]byte) {
	if c.Replacement != nil {
		return labelReplacement, c.Replacement.digest(&c.Terms)
	}
	if c.joint != nil {
		return labelJoint, c.jointDigest()
	}
	return labelCertificate, c.Digest()
}

// Sign returns a member's signature on the certificate.
func (c *Certificate) Sign(key ed25519.PrivateKey) [sig.Size]byte {
	label, digest := c.signed()
	return sig.Sign(key, label, digest)
}

// VerifyMember checks one member's signature.
func (c *Certificate) VerifyMember(node int, signature []byte) bool {
	label, digest := c.signed()
	return sig.Verify(c.Members[node-1][:], label, digest, signature)
}

// Verify checks that the members are the given ones, and that all of them signed. Clients
// and nodes take the members' keys from their own configuration, never from the
// certificate.
func (c *Certificate) Verify(members [][32]byte) error {
	if len(members) != c.N {
		return fmt.Errorf("protocol: certificate of keyset %s has %d members, but the configuration has %d", c.Name, c.N, len(members))
	}
	label, digest := c.signed()
	for i := range members {
		if members[i] != c.Members[i] {
			return fmt.Errorf("protocol: certificate of keyset %s: the key of node %d does not match the configuration", c.Name, i+1)
		}
		if err := c.checkSignature(label, digest, i); err != nil {
			return err
		}
	}
	return nil
}

// checkSignature checks the signature of member i, counted from 0, on the digest.
func (c *Certificate) checkSignature(label string, digest [32]byte, i int) error {
	if sig.Verify(c.Members[i][:], label, digest, c.Signatures[i][:]) {
		return nil
	}
	return fmt.Errorf("protocol: certificate of keyset %s: invalid signature from node %d", c.Name, i+1)
}

// Equal reports whether o is the same certificate with the same signatures. It need not
// take constant time, since certificates are public.
func (c *Certificate) Equal(o *Certificate) bool {
	return slices.Equal(c.Signatures, o.Signatures) && c.Digest() == o.Digest()
}

// Newer reports whether c is newer than o, by version, then epoch, then attempt. Every
// certificate is newer than nil.
func (c *Certificate) Newer(o *Certificate) bool { return o == nil || c.After(&o.Terms) }

// After is Newer for terms, whose certificate need not be complete. Everything must use
// this one order: otherwise a member could erase keys by one order and follow a
// certificate by another.
func (t *Terms) After(o *Terms) bool {
	switch {
	case t.Version != o.Version:
		return t.Version > o.Version
	case t.Epoch != o.Epoch:
		return t.Epoch > o.Epoch
	}
	return t.Attempt > o.Attempt
}

// format returns the version of the encoding.
func (c *Certificate) format() uint8 {
	if c.Replacement != nil {
		return replacedVersion
	}
	if c.joint != nil {
		return jointVersion
	}
	return certVersion
}

// Append appends the canonical encoding.
func (c *Certificate) Append(b []byte) []byte {
	b = append(append(b, certMagic...), c.format())
	b = c.Terms.Append(b)
	if c.Replacement != nil {
		b = c.appendOrigin(b)
	}
	if c.joint != nil {
		b = c.appendJoint(b)
	}
	b = c.appendKeys(b)
	for i := range c.Signatures {
		b = append(b, c.Signatures[i][:]...)
	}
	return b
}

// appendKeys appends the public values of the keys: key-check values, or the two public
// polynomials.
func (c *Certificate) appendKeys(b []byte) []byte {
	for i := range c.Checks {
		b = append(b, c.Checks[i][:]...)
	}
	for i := range c.KeyPoly {
		b = append(b, c.KeyPoly[i][:]...)
	}
	for i := range c.SigPoly {
		b = append(b, c.SigPoly[i][:]...)
	}
	return b
}

// readKeys reads what appendKeys wrote. The caller has checked the length.
func (c *Certificate) readKeys(s *cryptobyte.String) {
	if c.Suite == SuiteTAE3 {
		c.KeyPoly = make([][dprf.ElementSize]byte, c.T)
		for i := range c.KeyPoly {
			s.CopyBytes(c.KeyPoly[i][:])
		}
		c.SigPoly = make([][bls.PublicKeySize]byte, c.T)
		for i := range c.SigPoly {
			s.CopyBytes(c.SigPoly[i][:])
		}
		return
	}
	c.Checks = make([][32]byte, c.Params().Keys())
	for i := range c.Checks {
		s.CopyBytes(c.Checks[i][:])
	}
}

// keysSize returns the length of what appendKeys writes.
func (t *Terms) keysSize() int {
	if t.Suite == SuiteTAE3 {
		return t.T * (dprf.ElementSize + bls.PublicKeySize)
	}
	return 32 * t.Params().Keys()
}

// ParseCertificate parses a certificate and checks its form, not its signatures.
func ParseCertificate(b []byte) (*Certificate, error) {
	s := cryptobyte.String(b)
	var magic []byte
	var version uint8
	c := new(Certificate)
	if !s.ReadBytes(&magic, len(certMagic)) || string(magic) != certMagic || !s.ReadUint8(&version) {
		return nil, errors.New("protocol: not an epoch certificate")
	}
	if version < certVersion || version > jointVersion {
		return nil, fmt.Errorf("protocol: epoch certificate of version %d, this program reads versions %d to %d", version, certVersion, jointVersion)
	}
	if !c.Terms.read(&s) {
		return nil, errors.New("protocol: truncated epoch certificate")
	}
	if err := c.Validate(true); err != nil {
		return nil, err
	}
	if version == replacedVersion {
		if err := c.readOrigin(&s); err != nil {
			return nil, err
		}
	}
	if version == jointVersion && !c.readJoint(&s) {
		return nil, errors.New("protocol: truncated epoch certificate")
	}
	if len(s) != c.keysSize()+sig.Size*c.N {
		return nil, errors.New("protocol: epoch certificate has the wrong length for its n and t")
	}
	c.readKeys(&s)
	if version == jointVersion {
		if err := c.validateJoint(); err != nil {
			return nil, err
		}
	}
	if c.Replacement != nil {
		if err := c.validateReplaced(); err != nil {
			return nil, err
		}
	}
	c.Signatures = make([][sig.Size]byte, c.N)
	for i := range c.Signatures {
		s.CopyBytes(c.Signatures[i][:])
	}
	return c, nil
}
