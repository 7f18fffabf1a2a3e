// Package audit is a node's record of the requests that it got and of its operator's
// acts. It consists of lines of JSON. Each line has the hash of the line before it, so
// that Verify finds a line that was altered, deleted or moved (docs/spec.md section
// 11.4).
package audit

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/tae/tae/internal/crypto/labelhash"
)

const labelLine = "tae/v1/audit/line"

// IDSize is the length of a binary audit ID in bytes.
const IDSize = 8

// A Line is one entry of the record. It has no secret, no plaintext and no associated
// data. Its fields are written in this order.
type Line struct {
	Seq  uint64 `json:"seq"` // from 1, through all files of a node
	Time string `json:"ts"`  // RFC 3339, UTC
	Node string `json:"node"`
	// Kind is "open" when a file begins or the node has started, "request", "operator" for
	// an order, "keys" for what happened to an epoch's keys, or "retention".
	Kind    string `json:"kind"`
	Op      string `json:"op,omitempty"`
	Client  string `json:"client,omitempty"`
	Keyset  string `json:"keyset,omitempty"`
	Epoch   int    `json:"epoch,omitempty"`
	ToEpoch int    `json:"to_epoch,omitempty"`
	Quorum  []int  `json:"quorum,omitempty"` // places in the cluster file of the nodes that are asked; not under tae3
	Items   int    `json:"items,omitempty"`
	Request string `json:"request,omitempty"` // hash of the request, the same at every node
	Result  string `json:"result,omitempty"`
	Detail  string `json:"detail,omitempty"`

	Objects   []string `json:"objects,omitempty"`    // audit IDs of the objects decrypted or rotated
	RotatedTo []string `json:"rotated_to,omitempty"` // their new IDs, in the same order
	Rejected  int      `json:"rejected,omitempty"`   // items that were not served, and so are not in Objects

	// BinaryObjects and BinaryRotatedTo, if set, are written in place of Objects and RotatedTo.
	// They are concatenated IDs, which spares a node one string per object.
	BinaryObjects, BinaryRotatedTo []byte `json:"-"`

	// Expired and ExpiredHash identify the last line of a file that retention removes.
	Expired     uint64 `json:"expired,omitempty"`
	ExpiredHash string `json:"expired_hash,omitempty"`

	// Key is the KeyID of a request's caller. It is far from Client because scripts match adjacent fields.
	Key string `json:"key,omitempty"`
	// Address is the IP address from which that caller has connected.
	Address string `json:"address,omitempty"`

	Prev string `json:"prev"` // hash of the line before, in hexadecimal
}

func (l *Line) refused() bool { return l.Result != "" && l.Result != "ok" }

// hashLine returns the hash of a line, without its line end, as the next line has it.
func hashLine(b []byte) string {
	// This is labelhash.New(labelLine).Var(b), with its state on the stack.
	var buf, text [2 * sha256.Size]byte
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(labelhash.Prefix(buf[:0], labelLine), uint64(len(b))))
	h.Write(b)
	hex.Encode(text[:], h.Sum(buf[:0]))
	return string(text[:])
}

// first is the value of Prev in a node's first line.
var first = hex.EncodeToString(make([]byte, 32))

func parse(b []byte) (*Line, error) {
	if l := parsePlain(b); l != nil {
		return l, nil
	}
	l := new(Line)
	if err := json.Unmarshal(b, l); err != nil {
		return nil, fmt.Errorf("malformed audit entry: %.200s", err.Error())
	}
	return l, nil
}
