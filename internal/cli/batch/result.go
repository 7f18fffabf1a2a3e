package batch

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/plainjson"
	"github.com/tae/tae/internal/cli/exit"
)

// result is one line of output, in the order of the input.
type result struct {
	Index      int       `json:"index"`
	Reference  reference `json:"reference,omitempty"`
	Ciphertext []byte    `json:"ciphertext,omitempty"`
	Plaintext  *[]byte   `json:"plaintext,omitempty"`
	Author     string    `json:"author,omitempty"` // the author's public key
	AuthorName string    `json:"author_name,omitempty"`
	Error      *Error    `json:"error,omitempty"`
}

// An Error is the JSON form of one item's failure.
type Error struct {
	Code      int    `json:"code"` // the exit code that this error would have for a single object
	Message   string `json:"message"`
	Retryable bool   `json:"retryable"`
	After     int64  `json:"retry_after_seconds,omitempty"` // set if nodes have said when to try again
}

// ErrorOf classifies err, which must not be nil.
func ErrorOf(err error) *Error {
	after := (client.RetryAfter(err) + time.Second - 1) / time.Second
	e := &Error{Code: exit.Code(err), Message: err.Error(), Retryable: client.Retryable(err), After: int64(after)}
	if errors.Is(err, client.ErrStream) {
		e.Message = "the object is a file or a pipe; use tae-client decrypt"
	}
	return e
}

// appendLine appends what a json.Encoder writes for r, which would cost as much as the
// encryption.
func (r *result) appendLine(b []byte) []byte {
	b = strconv.AppendInt(append(b, `{"index":`...), int64(r.Index), 10)
	if len(r.Reference) > 0 {
		b = append(append(b, `,"reference":`...), r.Reference...)
	}
	switch {
	case r.Error != nil:
		encoded, _ := json.Marshal(r.Error) // cannot fail for these field types
		b = append(append(b, `,"error":`...), encoded...)
	case r.Plaintext != nil:
		b = appendBase64(append(b, `,"plaintext":`...), *r.Plaintext)
		b = plainjson.AppendString(append(b, `,"author":`...), r.Author)
		if r.AuthorName != "" {
			b = plainjson.AppendString(append(b, `,"author_name":`...), r.AuthorName)
		}
	default:
		b = appendBase64(append(b, `,"ciphertext":`...), r.Ciphertext)
	}
	return append(b, "}\n"...)
}

func appendBase64(b, data []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(b, '"'), data), '"')
}
