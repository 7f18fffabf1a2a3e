package peer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/wireop"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// Requests between members (docs/spec.md section 10.3). Request and answer begin with the
// same two bytes as in package protocol.
const (
	OpExchange protocol.Op = wireop.Exchange // statements of one attempt, both ways
	OpReveal   protocol.Op = wireop.Reveal   // contributions to the keys that both hold

	OpCertificate protocol.Op = wireop.LiveCertificates // the certificates of a keyset's live epochs
	OpRepair      protocol.Op = wireop.Repair           // one step of a repair
	OpCounts      protocol.Op = wireop.Counts           // counts of decryptions
	OpStart       protocol.Op = wireop.Start            // the questions of a member that starts

	Version = 1
)

// ErrMalformed reports a message that cannot be parsed.
var ErrMalformed = errors.New("malformed member message")

// Exchange has what one member knows about an attempt, for another member. It also lists
// the statements that the sender has, so that the answer can bring those that it lacks.
type Exchange struct {
	ID         keygen.ID
	Have       [][32]byte // digests of the statements in hand
	Statements []*keygen.Statement
	Phase      keygen.Phase
	Cert       *protocol.Certificate // complete, or nil
}

// Request encodes the exchange as a request.
func (e *Exchange) Request() []byte { return e.append(Version, byte(OpExchange)) }

// Answer encodes the exchange as an answer.
func (e *Exchange) Answer() []byte { return e.append(Version, byte(protocol.CodeOK)) }

func (e *Exchange) append(first, second byte) []byte {
	c := cryptobyte.NewBuilder([]byte{first, second})
	c.AddBytes(e.ID.Keyset[:])
	c.AddUint16(e.ID.Epoch)
	c.AddUint16(e.ID.Attempt)
	c.AddUint8(uint8(e.Phase))
	c.AddUint16(uint16(len(e.Have)))
	for i := range e.Have {
		c.AddBytes(e.Have[i][:])
	}
	var cert []byte
	if e.Cert != nil {
		cert = e.Cert.Append(nil)
	}
	c.AddUint32(uint32(len(cert)))
	c.AddBytes(cert)
	return keygen.AppendStatements(c.BytesOrPanic(), e.Statements)
}

// ReadExchange parses what follows the two leading bytes.
func ReadExchange(b []byte) (*Exchange, error) {
	s := cryptobyte.String(b)
	e := new(Exchange)
	var phase uint8
	var count uint16
	if !s.CopyBytes(e.ID.Keyset[:]) || !s.ReadUint16(&e.ID.Epoch) || !s.ReadUint16(&e.ID.Attempt) || !s.ReadUint8(&phase) || !s.ReadUint16(&count) {
		return nil, ErrMalformed
	}
	e.Phase, e.Have = keygen.Phase(phase), make([][32]byte, 0, min(int(count), len(s)/32))
	for range count {
		var d [32]byte
		if !s.CopyBytes(d[:]) {
			return nil, ErrMalformed
		}
		e.Have = append(e.Have, d)
	}
	var size uint32
	var cert []byte
	if !s.ReadUint32(&size) || uint64(size) > uint64(len(s)) || !s.ReadBytes(&cert, int(size)) {
		return nil, ErrMalformed
	}
	if size > 0 {
		c, err := protocol.ParseCertificate(cert)
		if err != nil {
			return nil, err
		}
		e.Cert = c
	}
	list, ok := keygen.ReadStatements(&s)
	if !ok || !s.Empty() {
		return nil, ErrMalformed
	}
	e.Statements = list
	return e, nil
}

// maxExchange bounds the bytes of statements in one message. The next message brings the
// rest.
const maxExchange = 1 << 20

// Lacking returns the attempt's statements whose digests are not in have: as many as fit into one
// message, and at least one. In a phase past key generation, a member ignores all but destroy
// statements. It would lack the others for ever, so they are not sent again and again.
func Lacking(a *keygen.Attempt, phase keygen.Phase, have [][32]byte) []*keygen.Statement {
	known := make(map[[32]byte]bool, len(have))
	for _, d := range have {
		known[d] = true
	}
	generated := phase == keygen.Complete || phase == keygen.Destroyed
	digests := a.Digests()
	var list []*keygen.Statement
	size := 0
	for i, s := range a.Statements() {
		ignored := generated && s.Kind != keygen.Destroy
		if ignored || known[digests[i]] {
			continue
		}
		if size += len(s.Payload); size > maxExchange && len(list) > 0 {
			break
		}
		list = append(list, s)
	}
	return list
}

// RevealRequest asks for a member's contributions to the keys that both hold.
func RevealRequest(id keygen.ID, transcript [32]byte) []byte {
	c := cryptobyte.NewBuilder([]byte{Version, byte(OpReveal)})
	c.AddBytes(id.Keyset[:])
	c.AddUint16(id.Epoch)
	c.AddUint16(id.Attempt)
	c.AddBytes(transcript[:])
	return c.BytesOrPanic()
}

// ReadReveal parses that request, without its two leading bytes.
func ReadReveal(b []byte) (id keygen.ID, transcript [32]byte, err error) {
	s := cryptobyte.String(b)
	if !s.CopyBytes(id.Keyset[:]) || !s.ReadUint16(&id.Epoch) || !s.ReadUint16(&id.Attempt) || !s.CopyBytes(transcript[:]) || !s.Empty() {
		return id, transcript, ErrMalformed
	}
	return id, transcript, nil
}

// OK returns an answer with code 0 and the given body.
func OK(body []byte) []byte {
	return append([]byte{Version, byte(protocol.CodeOK)}, body...)
}

// Refusal returns an answer that refuses a request.
func Refusal(code protocol.Code, format string, args ...any) []byte {
	return (&protocol.Refusal{Code: code, Text: fmt.Sprintf(format, args...)}).Append(nil)
}

// RevealAnswer encodes a reveal and wipes it.
func RevealAnswer(r secret.Bytes) []byte {
	defer r.Wipe()
	return OK(r.Expose())
}

// A Transport sends a request to another member.
type Transport interface {
	Call(ctx context.Context, to int, req []byte) ([]byte, error)
}

// Ask sends a request to a member and returns the body of the answer.
func Ask(ctx context.Context, t Transport, place int, req []byte) ([]byte, error) {
	if place == 0 {
		return nil, errors.New("not in this node's cluster file")
	}
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	answer, err := t.Call(ctx, place, req)
	if err != nil {
		return nil, err
	}
	return protocol.OpenAnswer(answer)
}

// CallTimeout bounds one message to a member.
const CallTimeout = 10 * time.Second
