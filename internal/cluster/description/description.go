// Package description encodes what nodes tell a client about a recalled epoch whose certificate
// no longer fits the keyset's members or generation (docs/spec/backups.md). A description is a
// certificate without signatures: a signed one would pass for a live epoch.
package description

import (
	"bytes"
	"errors"
	"slices"

	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig"
)

const (
	prefix            = "TAEU\x01"
	certificatePrefix = "TAEC\x01"
)

// Of returns the description of the epoch of old under the active terms. Both must have the
// same suite, n and t.
func Of(old *protocol.Certificate, active *protocol.Terms) *protocol.Certificate {
	d := &protocol.Certificate{Terms: *active, Checks: old.Checks, KeyPoly: old.KeyPoly, SigPoly: old.SigPoly}
	d.Epoch, d.Attempt = old.Epoch, old.Attempt
	return d
}

// Is reports whether a certificate is a description.
func Is(c *protocol.Certificate) bool { return len(c.Signatures) == 0 }

// Encode returns the encoding of a description.
func Encode(d *protocol.Certificate) []byte {
	b := d.Append(nil)
	copy(b, prefix)
	return b
}

var errInvalid = errors.New("invalid description of a recalled epoch")

// Parse returns the description in b if it describes the given earlier epoch under the active
// terms. That does not make it true: t members must send the same bytes.
func Parse(b []byte, active *protocol.Terms, epoch uint16) (*protocol.Certificate, error) {
	rest, ok := bytes.CutPrefix(b, []byte(prefix))
	if !ok || epoch >= active.Epoch {
		return nil, errInvalid
	}
	c, err := protocol.ParseCertificate(slices.Concat([]byte(certificatePrefix), rest, make([]byte, active.N*sig.Size)))
	if err != nil || c.Epoch != epoch {
		return nil, errInvalid
	}
	d := Of(c, active)
	if !bytes.Equal(Encode(d), b) {
		return nil, errInvalid
	}
	return d, d.Prepare()
}
