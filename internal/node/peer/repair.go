package peer

import (
	"fmt"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
)

// The messages of a repair (docs/spec.md section 10.6).

const labelRepair = "tae/v1/repair"

// The steps of a repair, each a request to one helper.
const (
	RepairKeys    = 1 // TAE1: the keys that both hold
	RepairBlind   = 2 // TAE3: the helper's public blinding
	RepairPrivate = 3 // TAE3, between helpers: the blinding for the asker
	RepairSum     = 4 // TAE3: the helper's masked term
)

// RepairRequest is the request for one step of a repair. Index, helpers and nonce
// identify a run, whose blindings are used for nothing else.
type RepairRequest struct {
	Step    uint8
	Cert    [32]byte // digest
	Index   int      // of the member that lost its keys
	Nonce   [32]byte
	Helpers []int    // TAE3: t indices, ascending
	Blinds  [][]byte // in step 4, in the order of helpers
}

// Append encodes the request.
func (r *RepairRequest) Append() []byte {
	c := cryptobyte.NewBuilder([]byte{Version, byte(OpRepair), r.Step})
	c.AddBytes(r.Cert[:])
	c.AddUint8(uint8(r.Index))
	c.AddBytes(r.Nonce[:])
	c.AddUint8(uint8(len(r.Helpers)))
	for _, h := range r.Helpers {
		c.AddUint8(uint8(h))
	}
	for _, b := range r.Blinds {
		c.AddUint32(uint32(len(b)))
		c.AddBytes(b)
	}
	return c.BytesOrPanic()
}

// ReadRepair parses a request without version and operation.
func ReadRepair(b []byte) (*RepairRequest, error) {
	s := cryptobyte.String(b)
	r := new(RepairRequest)
	var index, count uint8
	if !s.ReadUint8(&r.Step) || r.Step < RepairKeys || r.Step > RepairSum || !s.CopyBytes(r.Cert[:]) || !s.ReadUint8(&index) || !s.CopyBytes(r.Nonce[:]) ||
		!s.ReadUint8(&count) || count > 64 {
		return nil, ErrMalformed
	}
	r.Index = int(index)
	for range count {
		var h uint8
		if !s.ReadUint8(&h) {
			return nil, ErrMalformed
		}
		r.Helpers = append(r.Helpers, int(h))
	}
	for r.Step == RepairSum && len(r.Blinds) < len(r.Helpers) {
		var size uint32
		var blind []byte
		if !s.ReadUint32(&size) || uint64(size) > uint64(len(s)) || !s.ReadBytes(&blind, int(size)) {
			return nil, ErrMalformed
		}
		r.Blinds = append(r.Blinds, blind)
	}
	if !s.Empty() {
		return nil, ErrMalformed
	}
	return r, nil
}

// Session returns a hash that identifies the run. The blindings are bound to it.
func (r *RepairRequest) Session() [32]byte {
	h := labelhash.New(labelRepair).Fixed(r.Cert[:]).Byte(byte(r.Index)).Fixed(r.Nonce[:]).Byte(byte(len(r.Helpers)))
	for _, i := range r.Helpers {
		h.Byte(byte(i))
	}
	return h.Sum()
}

// CertificateRequest asks for the certificates of a keyset's live epochs.
func CertificateRequest(name string) []byte {
	return append([]byte{Version, byte(OpCertificate), byte(len(name))}, name...)
}

// ReadCertificateRequest returns the name of the keyset in that request.
func ReadCertificateRequest(b []byte) (string, error) {
	if len(b) < 1 || int(b[0]) != len(b)-1 || protocol.CheckName(string(b[1:])) != nil {
		return "", ErrMalformed
	}
	return string(b[1:]), nil
}

// SplitKeys splits an answer into count keys of 32 bytes.
func SplitKeys(b []byte, count int) ([]secret.Bytes, error) {
	if len(b) != 32*count {
		return nil, fmt.Errorf("a response of %d bytes for %d keys", len(b), count)
	}
	keys := make([]secret.Bytes, count)
	for i := range keys {
		keys[i] = secret.Copy(b[32*i : 32*i+32])
	}
	return keys, nil
}
