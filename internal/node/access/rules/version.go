// Package rules decides which version of the access file a node takes, and which it may sign
// (docs/spec/access.md). It is pure: package access gathers the facts and acts on the result.
// A comment "Rule NAME" refers to the model, signed-access.pml.
package rules

import (
	"crypto/ed25519"

	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/sig"
)

const (
	labelFile    = "tae/v1/access-file"
	labelVersion = "tae/v1/access-version"
)

// A Key is a node's public key.
type Key = [32]byte

// A Version identifies one access file, as a number of members approve it. A node that goes by its
// own files has a Version with only a serial: 0, or that of the version which it has left.
type Version struct {
	Serial    uint64
	Approvals int
	File      [32]byte // see HashFile
}

// HasFile reports whether the version replaces a node's own clients and rights.
func (v Version) HasFile() bool { return v.Approvals > 0 }

// HashFile returns the hash of an access file's text.
func HashFile(text string) [32]byte { return labelhash.New(labelFile).Var([]byte(text)).Sum() }

func (v Version) digest(cluster string) [32]byte {
	return labelhash.New(labelVersion).Var([]byte(cluster)).Byte(byte(v.Approvals)).Uint64(v.Serial).Fixed(v.File[:]).Sum()
}

// A Signature is one node's approval of a version.
type Signature struct {
	Signer Key
	Value  [sig.Size]byte
}

// Sign approves a version for the cluster with this name.
func Sign(key ed25519.PrivateKey, cluster string, v Version) Signature {
	return Signature{Key(key[ed25519.SeedSize:]), sig.Sign(key, labelVersion, v.digest(cluster))}
}

// Verify reports whether the signer has approved the version for the cluster with this name.
func (s Signature) Verify(cluster string, v Version) bool {
	return sig.Verify(s.Signer[:], labelVersion, v.digest(cluster), s.Value[:])
}

// Signed is a version with signatures, which may be invalid.
type Signed struct {
	Version
	Signatures []Signature
}

// A Report is what a member says about itself. Only the signatures in it prove anything.
type Report struct {
	InForce Signed
	// Serving is false while the member waits for others to confirm InForce, or has no share.
	Serving bool
	// Waiting is its operator's approval of a version that is not in force there yet, if it has a file.
	Waiting Signed
	// Required is the member's access_approvals, or 0.
	Required int
	// Refused is the serial of an approved file that it cannot read, or 0.
	Refused uint64
}
