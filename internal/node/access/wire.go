package access

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/node/access/rules"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/wireop"
	"github.com/tae/tae/protocol"
)

// Op is the operation by which members exchange reports and files (docs/spec/access.md).
const Op protocol.Op = wireop.AccessFile

// The first byte of a request says what it asks for.
const (
	askReport byte = iota
	// askReportChanged also says that the sender's own report has changed, so that it is asked soon.
	askReportChanged
	askFile // followed by the file's hash
)

// maxMembers bounds the approvals of a version and its signatures.
const maxMembers = 64

func request(kind byte, rest ...byte) []byte {
	return append([]byte{peer.Version, byte(Op), kind}, rest...)
}

// EncodeReport returns the body of a response with a report.
func EncodeReport(r rules.Report) []byte {
	var b cryptobyte.Builder
	serving := uint8(0)
	if r.Serving {
		serving = 1
	}
	b.AddUint8(serving)
	b.AddUint8(uint8(r.Required))
	b.AddUint64(r.Refused)
	for _, v := range []rules.Signed{r.InForce, r.Waiting} {
		b.AddUint64(v.Serial)
		b.AddUint8(uint8(v.Approvals))
		b.AddBytes(v.File[:])
		b.AddUint8(uint8(len(v.Signatures)))
		for _, s := range v.Signatures {
			b.AddBytes(s.Signer[:])
			b.AddBytes(s.Value[:])
		}
	}
	return b.BytesOrPanic()
}

func parseReport(body []byte) (r rules.Report, err error) {
	s := cryptobyte.String(body)
	var serving, required uint8
	ok := s.ReadUint8(&serving) && s.ReadUint8(&required) && s.ReadUint64(&r.Refused) && readSigned(&s, &r.InForce) && readSigned(&s, &r.Waiting)
	if !ok || !s.Empty() || serving > 1 || required > maxMembers {
		return rules.Report{}, peer.ErrMalformed
	}
	r.Serving, r.Required = serving == 1, int(required)
	return r, nil
}

func readSigned(s *cryptobyte.String, v *rules.Signed) bool {
	var approvals, count uint8
	if !s.ReadUint64(&v.Serial) || !s.ReadUint8(&approvals) || !s.CopyBytes(v.File[:]) || !s.ReadUint8(&count) {
		return false
	}
	v.Approvals = int(approvals)
	for range count {
		var signature rules.Signature
		if !s.CopyBytes(signature.Signer[:]) || !s.CopyBytes(signature.Value[:]) {
			return false
		}
		v.Signatures = append(v.Signatures, signature)
	}
	return wellFormed(*v)
}

func wellFormed(v rules.Signed) bool {
	if !v.HasFile() {
		return v.Version == rules.Version{Serial: v.Serial} && len(v.Signatures) == 0
	}
	// A repeated signer would let one report cost many verifications.
	distinct := map[rules.Key]bool{}
	for _, s := range v.Signatures {
		distinct[s.Signer] = true
	}
	return v.Approvals <= maxMembers && len(v.Signatures) <= maxMembers && len(distinct) == len(v.Signatures)
}
