package keygen

import (
	"crypto/ed25519"
	"errors"
	"fmt"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
)

const (
	stateVersion      = 1
	jointStateVersion = 2 // an incomplete joint reshare
)

// Marshal encodes what a member must still know after a crash (section 11.2): the terms
// and its own statements, and, depending on the phase, its seed, all commits, its keys,
// the certificate or all abandon statements. The bytes are secret.
func (a *Attempt) Marshal() secret.Bytes {
	c := cryptobyte.NewBuilder(nil)
	c.AddUint8(a.stateFormat())
	phase := a.phase
	revealing := phase == AwaitReveals || phase == AwaitChecks
	if revealing {
		phase = AwaitCommits // everything else is made again when the others repeat their statements
	}
	c.AddUint8(uint8(phase))
	addVar(c, a.terms.Append(nil))
	if a.stateFormat() == jointStateVersion {
		c.AddUint16(a.joint.open)
		c.AddUint16(a.joint.dropped)
	}
	seed := a.seed.Expose()
	keys := a.keys
	done := phase == Complete || phase == Left || phase == Destroyed || phase == AwaitKeys
	if done {
		seed = nil
	}
	if phase == AwaitCommits {
		keys = a.old // none unless it is a reshare
	}
	addVar(c, seed)
	c.AddUint16(uint16(len(keys)))
	for _, k := range keys {
		c.AddBytes(k.Expose())
	}
	var cert []byte
	if done {
		cert = a.cert.Append(nil)
	}
	addVar(c, cert)
	var keep []*Statement
	for _, s := range a.Statements() {
		if s.Kind == Destroy || !done && (s.Sender == a.self || s.Kind == Proposal || s.Kind == Abandon ||
			revealing && s.Kind == Commit || a.replaces() && s.Kind == Certify || phase == AwaitCommits && s.Kind >= GroupKeys || a.cert != nil && s.Kind == Check) {
			keep = append(keep, s)
		}
	}
	return secret.New(AppendStatements(c.BytesOrPanic(), keep))
}

func (a *Attempt) stateFormat() uint8 {
	if a.isJoint() && a.phase != Complete && a.phase != Destroyed {
		return jointStateVersion
	}
	return stateVersion
}

func addVar(c *cryptobyte.Builder, b []byte) {
	c.AddUint32(uint32(len(b)))
	c.AddBytes(b)
}

func readVar(s *cryptobyte.String) (out []byte, ok bool) {
	var n uint32
	ok = s.ReadUint32(&n) && uint64(n) <= uint64(len(*s)) && s.ReadBytes(&out, int(n))
	return out, ok
}

var errState = errors.New("keygen: malformed state")

// Restore restores an attempt from the bytes of Marshal. It checks that the keys match
// the certificate's key-check values. self is the node's index in the terms; with 0,
// Restore finds it by the key.
func Restore(state secret.Bytes, self int, key ed25519.PrivateKey) (*Attempt, error) {
	s := cryptobyte.String(state.Expose())
	var version, phase uint8
	if !s.ReadUint8(&version) || !s.ReadUint8(&phase) {
		return nil, errState
	}
	if version != stateVersion && version != jointStateVersion {
		return nil, fmt.Errorf("keygen: state of version %d, this program reads versions %d and %d", version, stateVersion, jointStateVersion)
	}
	encoded, ok := readVar(&s)
	if !ok {
		return nil, errState
	}
	terms, err := protocol.ParseTerms(encoded)
	if err != nil {
		return nil, err
	}
	return restoreState(&s, version, Phase(phase), terms, self, [32]byte(key.Public().(ed25519.PublicKey)), key)
}

// restoreState parses what follows the terms. own is the node's public key. key may be
// nil for a complete attempt, which signs nothing.
func restoreState(s *cryptobyte.String, version uint8, phase Phase, terms *protocol.Terms, self int, own [32]byte, key ed25519.PrivateKey) (*Attempt, error) {
	if self == 0 {
		self = terms.Position(own)
	}
	a := newAttempt(terms, self, key)
	a.phase = phase
	if (terms.Position(own) == 0) != (a.phase == Left) || terms.Position(own) != self {
		return nil, errors.New("keygen: the stored parameters list a different key for this node")
	}
	if version == jointStateVersion && (!s.ReadUint16(&a.joint.open) || !s.ReadUint16(&a.joint.dropped)) {
		return nil, errState
	}
	if err := a.restore(s); err != nil {
		return nil, err
	}
	if version != a.stateFormat() {
		return nil, errState
	}
	return a, nil
}

func (a *Attempt) restore(s *cryptobyte.String) error {
	seed, ok1 := readVar(s)
	var count uint16
	ok2 := s.ReadUint16(&count)
	for range count {
		var k []byte
		ok2 = ok2 && s.ReadBytes(&k, dprf.KeySize)
		a.keys = append(a.keys, secret.Copy(k))
	}
	cert, ok3 := readVar(s)
	list, ok4 := ReadStatements(s)
	if !ok1 || !ok2 || !ok3 || !ok4 || !s.Empty() {
		return errState
	}
	a.seed = secret.Copy(seed)
	done := a.phase == Complete || a.phase == Left || a.phase == Destroyed || a.phase == AwaitKeys
	if hasBase(a.terms) && !done {
		if err := a.restoreBase(list); err != nil {
			return err
		}
	}
	if a.tae3() && a.phase == AwaitCommits {
		if err := a.startRun(); err != nil {
			return err
		}
	}
	for _, st := range list {
		if _, err := a.Add(st); err != nil {
			return err
		}
	}
	switch a.phase {
	case AwaitCommits, AwaitCertificates, Abandoning:
		if err := a.checkRunning(len(seed)); err != nil {
			return err
		}
	case Complete, Abandoned, Left, Destroyed, AwaitKeys:
	default:
		return errState
	}
	if a.phase == AwaitCertificates || a.phase == Abandoning && a.alone() {
		return a.restoreCertificate()
	}
	if done {
		c, err := protocol.ParseCertificate(cert)
		if err != nil {
			return err
		}
		a.cert = c
		if c.Terms.Digest() != a.terms.Digest() || a.phase != Complete && len(a.keys) != 0 {
			return errState
		}
		if a.phase != Complete {
			return nil
		}
		return a.checkKeys()
	}
	return nil
}

// checkRunning checks that the state of an unfinished attempt has what this member needs to
// go on: its seed, and the statement with which it joined.
func (a *Attempt) checkRunning(seedSize int) error {
	needsSeed := !a.reshare() || a.phase == AwaitCommits
	if needsSeed && seedSize != 32 {
		return fmt.Errorf("%w: it lacks the seed", errState)
	}
	if !a.stated(Commit) && !a.stated(GroupKeys) && !a.stated(Approve) {
		return fmt.Errorf("%w: it lacks this member's first statement", errState)
	}
	return nil
}

// stated reports whether this member has made a statement of the kind.
func (a *Attempt) stated(kind Kind) bool { return a.statements[kind][a.self] != nil }

// restoreCertificate makes the unsigned certificate again, from the key checks of all
// members, which were stored with the keys.
func (a *Attempt) restoreCertificate() error {
	if a.statements[Certify][a.self] == nil {
		return errState
	}
	if a.replaces() {
		return a.restoreReplacement()
	}
	if a.tae3() {
		return a.restoreCertificate3()
	}
	cert := &protocol.Certificate{Terms: *a.terms, Checks: make([][32]byte, a.layout.Keys())}
	for node := 1; node <= a.terms.N; node++ {
		st := a.statements[Check][node]
		if st == nil {
			return errState
		}
		for i, key := range a.layout.HeldBy(node) {
			cert.Checks[key] = [32]byte(st.Payload[32+32*i:])
		}
	}
	a.cert = cert
	if !cert.VerifyMember(a.self, a.statements[Certify][a.self].Payload) {
		return errState
	}
	return a.checkKeys()
}

// ErrKeyCheck reports stored keys that do not match the certificate.
var ErrKeyCheck = errors.New("keygen: stored keys do not match the epoch certificate")

func (a *Attempt) checkKeys() error {
	if a.tae3() {
		return a.checkKeys3()
	}
	held := a.layout.HeldBy(a.self)
	if len(a.keys) != len(held) {
		return ErrKeyCheck
	}
	session := a.cert.Session() // after a replacement, the session that made the keys
	for i, key := range held {
		if session.KeyCheck(a.layout.Set(key), a.keys[i]) != a.cert.Checks[key] {
			return fmt.Errorf("%w: key of nodes %v", ErrKeyCheck, a.layout.Set(key))
		}
	}
	return nil
}
