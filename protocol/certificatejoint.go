package protocol

import (
	"encoding/binary"
	"errors"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/crypto/labelhash"
)

// A joint reshare gives every live epoch of a TAE3 keyset a certificate of version 3
// (docs/spec/joint-reshare.md). Members sign once for all of them, so that nobody can
// complete the reshare of some epochs and withhold that of the others.

const (
	jointVersion = 3

	labelJoint            = "tae/v1/joint/reshare"
	labelJointKeys        = "tae/v1/joint/keys"
	labelJointCertificate = "tae/v1/joint/certificate"

	// MaxJointEpochs bounds the live epochs of a TAE3 keyset that is reshared.
	MaxJointEpochs = 16
)

type jointEpoch struct {
	epoch      uint16
	base, keys [32]byte // digests of the previous certificate and of the new polynomials
}

var errJoint = errors.New("protocol: the certificate does not match its list of reshared epochs")

// JoinCertificates makes one signature valid for all of certs, the unsigned certificates
// that a reshare makes of bases. Both ascend by epoch. Call it before Prepare. It fails
// unless there are 2 to MaxJointEpochs of each.
func JoinCertificates(certs, bases []*Certificate) error {
	if len(certs) != len(bases) || len(certs) == 0 {
		return errJoint
	}
	list := make([]jointEpoch, len(certs))
	for i, c := range certs {
		list[i] = jointEpoch{c.Epoch, bases[i].Digest(), c.keysDigest()}
		c.joint = list
	}
	return certs[0].validateJoint()
}

// JointEpochs returns the epochs that were reshared together under this certificate's
// signatures, ascending; the last was the active one. It is nil for other certificates.
func (c *Certificate) JointEpochs() (epochs []uint16) {
	for _, e := range c.joint {
		epochs = append(epochs, e.epoch)
	}
	return epochs
}

// BornRetired reports whether a joint reshare made the certificate for an epoch before the
// active one. It must not be followed, although it is newer than all of the generation before.
func (c *Certificate) BornRetired() bool {
	return c.joint != nil && c.Epoch != c.joint[len(c.joint)-1].epoch
}

func (c *Certificate) keysDigest() [32]byte {
	return labelhash.New(labelJointKeys).Var(c.appendKeys(nil)).Sum()
}

// jointDigest returns what the members sign.
func (c *Certificate) jointDigest() [32]byte {
	active := c.Terms
	active.Epoch = c.joint[len(c.joint)-1].epoch
	return labelhash.New(labelJoint).Var(active.Append(nil)).Var(c.appendJoint(nil)).Sum()
}

func (c *Certificate) appendJoint(b []byte) []byte {
	b = append(b, byte(len(c.joint)))
	for _, e := range c.joint {
		b = append(append(binary.BigEndian.AppendUint16(b, e.epoch), e.base[:]...), e.keys[:]...)
	}
	return b
}

func (c *Certificate) readJoint(s *cryptobyte.String) bool {
	var count uint8
	ok := s.ReadUint8(&count)
	c.joint = make([]jointEpoch, count)
	for i := range c.joint {
		e := &c.joint[i]
		ok = ok && s.ReadUint16(&e.epoch) && s.CopyBytes(e.base[:]) && s.CopyBytes(e.keys[:])
	}
	return ok
}

// validateJoint ties the epoch and its polynomials to the list, which is what is signed.
func (c *Certificate) validateJoint() error {
	if c.Suite != SuiteTAE3 || c.Generation < 2 || len(c.joint) < 2 || len(c.joint) > MaxJointEpochs {
		return errJoint
	}
	var last uint16
	for _, e := range c.joint {
		if e.epoch <= last {
			return errJoint
		}
		last = e.epoch
	}
	if i := slices.Index(c.JointEpochs(), c.Epoch); i < 0 || c.joint[i].keys != c.keysDigest() {
		return errJoint
	}
	return nil
}
