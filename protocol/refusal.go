package protocol

import (
	"errors"
	"fmt"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/dprf"
)

// Code says why a node refused a request (section 8.5). No codes will be added in this
// version of the protocol.
type Code uint8

// Codes of answers. Codes with the comment "of an item" are those of single items.
const (
	CodeOK            Code = 0
	CodeMalformed     Code = 1
	CodeVersion       Code = 2
	CodeDenied        Code = 3
	CodeUnknownKeyset Code = 4
	CodeUnknownEpoch  Code = 5 // or attempt
	CodeEpochRetired  Code = 6
	CodeGeneration    Code = 7
	CodeMode          Code = 8
	CodeBusy          Code = 9
	CodeTooLarge      Code = 10
	CodeBadOpening    Code = 11
	CodeBadProof      Code = 12 // of an item
	CodeBadQuorum     Code = 13
	CodeNotServing    Code = 14 // starting, or the keyset is damaged here
	CodeInternal      Code = 15
	CodeSpent         Code = 16 // of an item: no decryption of the object is left

	codeCount          = 17
	maxRefusalText     = 512
	maxRefusalCertSize = 2 << 20
)

var codeNames = [codeCount]string{
	"ok", "malformed request", "unsupported version", "denied by policy", "unknown keyset", "unknown epoch", "epoch retired",
	"other generation", "mode not offered", "busy", "too large", "bad opening", "bad proof", "bad quorum", "not serving", "internal error",
	"no decryption left",
}

func (c Code) String() string {
	if int(c) < len(codeNames) {
		return codeNames[c]
	}
	return fmt.Sprintf("code %d", uint8(c))
}

// A Refusal is the answer of a node that refuses a request. It holds no secret.
type Refusal struct {
	Code       Code
	RetryAfter uint32 // milliseconds; set with CodeBusy, and with CodeNotServing while the node starts
	Text       string // for people, at most 512 bytes
	// Certificate is the node's newest certificate of the keyset, encoded. It is set if
	// the client may lack it, and else empty.
	Certificate []byte
}

func (r *Refusal) Error() string {
	text := r.Code.String()
	if r.Text != "" {
		text += ": " + r.Text
	}
	if r.RetryAfter > 0 {
		text += "; retry after " + waitText(r.RetryAfter)
	}
	return text
}

// waitText returns a time in milliseconds as text, rounded up.
func waitText(ms uint32) string {
	seconds := (uint64(ms) + 999) / 1000
	minutes := (seconds + 59) / 60
	switch {
	case ms < 1000:
		return fmt.Sprintf("%dms", ms)
	case seconds < 60:
		return fmt.Sprintf("%ds", seconds)
	case minutes < 60:
		return fmt.Sprintf("%dm", minutes)
	}
	return fmt.Sprintf("%dh%dm", minutes/60, minutes%60)
}

// Is reports whether target is a Refusal with the same code.
func (r *Refusal) Is(target error) bool {
	var o *Refusal
	return errors.As(target, &o) && o.Code == r.Code
}

func refuse(code Code, format string, args ...any) *Refusal {
	return &Refusal{Code: code, Text: fmt.Sprintf(format, args...)}
}

// Append appends the encoding of the refusal as an answer.
func (r *Refusal) Append(b []byte) []byte {
	c := cryptobyte.NewBuilder(b)
	c.AddUint8(wireVersion)
	c.AddUint8(uint8(r.Code))
	c.AddUint32(r.RetryAfter)
	text := r.Text[:min(len(r.Text), maxRefusalText)]
	c.AddUint16LengthPrefixed(func(c *cryptobyte.Builder) { c.AddBytes([]byte(text)) })
	c.AddUint32(uint32(len(r.Certificate)))
	c.AddBytes(r.Certificate)
	return c.BytesOrPanic()
}

// A NodeError says which node failed, refused or lied.
type NodeError struct {
	Node int
	Err  error
}

func (e *NodeError) Error() string { return fmt.Sprintf("node %d: %v", e.Node, e.Err) }
func (e *NodeError) Unwrap() error { return e.Err }

// ErrAnswer reports an answer that does not have the format that the request asks for:
// the node is broken or lies.
var ErrAnswer = errors.New("malformed response")

// ErrUndecided reports an object whose proof some nodes refuse, but fewer than t, while
// others have not answered. The object is bad, or those nodes lie.
var ErrUndecided = errors.New("too few nodes responded to determine whether the object is invalid")

// refusal returns the error of an item whose proof the nodes of refused do not accept, and
// fewer than t accept it. A refusal is certain when one of them must be honest, or when
// nobody is left to ask.
func refusal(p dprf.Params, refused, answered dprf.Set) error {
	if refused.Size() < p.T && answered.Size() < min(p.N, 2*p.T-1) {
		return fmt.Errorf("%w: %d of %d rejected its proof", ErrUndecided, refused.Size(), answered.Size())
	}
	return &NodeError{Node: refused.First(), Err: &Refusal{Code: CodeBadProof}}
}

// OpenAnswer returns the bytes after version and code of an answer with CodeOK. For other
// answers it returns the *Refusal.
func OpenAnswer(answer []byte) ([]byte, error) {
	s := cryptobyte.String(answer)
	var version, code uint8
	if !s.ReadUint8(&version) || !s.ReadUint8(&code) {
		return nil, ErrAnswer
	}
	if version != wireVersion {
		return nil, fmt.Errorf("%w: version %d", ErrAnswer, version)
	}
	if Code(code) == CodeOK {
		return s, nil
	}
	var retry, certLen uint32
	var text cryptobyte.String
	var cert []byte
	if code >= codeCount || !s.ReadUint32(&retry) || !s.ReadUint16LengthPrefixed(&text) || len(text) > maxRefusalText ||
		!s.ReadUint32(&certLen) || certLen > maxRefusalCertSize || !s.ReadBytes(&cert, int(certLen)) || !s.Empty() {
		return nil, ErrAnswer
	}
	return nil, &Refusal{Code: Code(code), RetryAfter: retry, Text: printable(text), Certificate: cert}
}

// printable replaces control and non-ASCII characters, so that a lying node cannot write
// control sequences to a terminal.
func printable(b []byte) string {
	out := make([]byte, len(b))
	for i, c := range b {
		if c < 0x20 || c > 0x7e {
			c = '?'
		}
		out[i] = c
	}
	return string(out)
}
