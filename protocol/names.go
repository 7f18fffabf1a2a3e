package protocol

import (
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/tae/tae/internal/wireop"
)

// Suite is the set of functions that a keyset uses (section 3).
type Suite uint8

// SuiteTAE1 uses symmetric functions with replicated keys. SuiteTAE3 uses public keys, so
// that every answer can be verified.
const (
	SuiteTAE1 Suite = 1
	SuiteTAE3 Suite = 3
)

func (s Suite) String() string {
	switch s {
	case SuiteTAE1:
		return "tae1"
	case SuiteTAE3:
		return "tae3"
	}
	return fmt.Sprintf("suite %d", uint8(s))
}

// ParseSuite is the inverse of Suite.String.
func ParseSuite(s string) (Suite, error) {
	for _, suite := range []Suite{SuiteTAE1, SuiteTAE3} {
		if suite.String() == s {
			return suite, nil
		}
	}
	return 0, fmt.Errorf("protocol: unknown suite %q; use tae1 or tae3", s)
}

// Mode is how an object is rotated to a new epoch (section 3).
type Mode uint8

// The modes of the format. ServedModes returns those that this version supports.
const (
	ModeSealed  Mode = 1
	ModeLayered Mode = 2
	ModeLattice Mode = 3
	ModeRecrypt Mode = 4
)

var modeNames = [...]string{ModeSealed: "sealed", ModeLayered: "layered", ModeLattice: "lattice", ModeRecrypt: "recrypt"}

func (m Mode) String() string {
	if m >= ModeSealed && int(m) < len(modeNames) {
		return modeNames[m]
	}
	return fmt.Sprintf("mode %d", uint8(m))
}

// ParseMode is the inverse of Mode.String.
func ParseMode(s string) (Mode, error) {
	for m := ModeSealed; int(m) < len(modeNames); m++ {
		if modeNames[m] == s {
			return m, nil
		}
	}
	return 0, fmt.Errorf("protocol: unknown mode %q", s)
}

// Modes is a set of modes; bit m-1 stands for mode m.
type Modes uint8

// ModesOf returns the set of the given modes.
func ModesOf(modes ...Mode) (s Modes) {
	for _, m := range modes {
		s |= 1 << (m - 1)
	}
	return s
}

// ServedModes returns the modes that this version supports under a suite.
func ServedModes(s Suite) Modes {
	if s == SuiteTAE1 {
		return ModesOf(ModeSealed, ModeLayered, ModeLattice, ModeRecrypt)
	}
	return ModesOf(ModeSealed, ModeLayered)
}

// Has reports whether m is in the set.
func (s Modes) Has(m Mode) bool { return m >= 1 && m <= 8 && s>>(m-1)&1 == 1 }

// List returns the modes in the set, ascending.
func (s Modes) List() (modes []Mode) {
	for m := ModeSealed; m <= 8; m++ {
		if s.Has(m) {
			modes = append(modes, m)
		}
	}
	return modes
}

// Kind is the kind of an object's body (section 7).
type Kind uint8

// A message is verified as a whole before any of it is released. Files and pipes are
// streams of chunks. The commitment of a file covers its whole body, that of a pipe only
// the start.
const (
	KindMessage Kind = 0
	KindFile    Kind = 1
	KindPipe    Kind = 2
)

func (k Kind) String() string {
	switch k {
	case KindMessage:
		return "message"
	case KindFile:
		return "file"
	case KindPipe:
		return "pipe"
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// KeysetID is the random id of a keyset.
type KeysetID [16]byte

func (id KeysetID) String() string { return hex.EncodeToString(id[:]) }

// Identity is an object's identity: the input on which the nodes evaluate the DPRF.
type Identity [32]byte

func (id Identity) String() string { return hex.EncodeToString(id[:]) }

// ClientKey is a client's raw Ed25519 public key, j in the specification.
type ClientKey [32]byte

func (k ClientKey) String() string { return hex.EncodeToString(k[:]) }

// Caller is the sender of a request, as the transport has authenticated it: a client with
// its key, or a member of the cluster with its index.
type Caller struct {
	Key  ClientKey
	Node int // 0 for a client
}

// Op is an operation that a policy allows or denies.
type Op uint8

// Operations on objects. The answer to one operation does not help with another.
const (
	OpEncrypt Op = wireop.Encrypt
	OpDecrypt Op = wireop.Decrypt
	OpRotate  Op = wireop.Rotate
	// OpOpen asks for the openings of objects of a ring mode. Decryption and rotation
	// both need them first, so the right to either includes the right to open.
	OpOpen Op = wireop.Open
)

func (o Op) String() string {
	switch o {
	case OpEncrypt:
		return "encrypt"
	case OpDecrypt:
		return "decrypt"
	case OpRotate:
		return "rotate"
	case OpOpen:
		return "open"
	}
	return fmt.Sprintf("operation %d", uint8(o))
}

// MaxNameLen bounds a keyset's name in bytes.
const MaxNameLen = 64

// ErrName reports an invalid name of a keyset.
var ErrName = errors.New("protocol: a keyset name has 1 to 64 characters of a-z, 0-9, '-', '_' and '.', the first a letter or digit")

// CheckName checks a keyset's name.
func CheckName(name string) error {
	if len(name) < 1 || len(name) > MaxNameLen {
		return ErrName
	}
	for i, c := range []byte(name) {
		letter := c >= 'a' && c <= 'z' || c >= '0' && c <= '9'
		if !letter && (i == 0 || c != '-' && c != '_' && c != '.') {
			return ErrName
		}
	}
	return nil
}
