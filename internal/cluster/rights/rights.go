// Package rights defines the request by which a client asks a node for its own rights
// (docs/spec/membership.md). The response is advisory: it serves health reports, and
// tells the agent when to stop passing values to Vault.
package rights

import (
	"fmt"
	"maps"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/wireop"
	"github.com/tae/tae/protocol"
)

// Op asks a node for the caller's rights.
const Op protocol.Op = wireop.Rights

const wireVersion = 1

// The rights that a node reports.
const (
	Encrypt = "encrypt"
	Decrypt = "decrypt"
	Rotate  = "rotate"
)

// All lists them in the order of their bits.
var All = [...]string{Encrypt, Decrypt, Rotate}

// Request returns the request.
func Request() []byte { return []byte{wireVersion, byte(Op)} }

// Answer returns the response that carries the rights, by keyset name.
func Answer(granted map[string][]string) []byte {
	b := []byte{wireVersion, byte(protocol.CodeOK)}
	for _, name := range slices.Sorted(maps.Keys(granted)) {
		var bits byte
		for i, right := range All {
			if slices.Contains(granted[name], right) {
				bits |= 1 << i
			}
		}
		b = append(append(append(b, byte(len(name))), name...), bits)
	}
	return b
}

// ParseAnswer returns the rights by keyset name, without those that this version does not
// know. An error is the node's refusal, or matches protocol.ErrAnswer.
func ParseAnswer(answer []byte) (map[string][]string, error) {
	body, err := protocol.OpenAnswer(answer)
	if err != nil {
		return nil, err
	}
	granted, previous := map[string][]string{}, ""
	for s := cryptobyte.String(body); !s.Empty(); {
		var name cryptobyte.String
		var bits uint8
		if !s.ReadUint8LengthPrefixed(&name) || !s.ReadUint8(&bits) || string(name) <= previous || protocol.CheckName(string(name)) != nil {
			return nil, fmt.Errorf("%w: rights", protocol.ErrAnswer)
		}
		var list []string
		for i, right := range All {
			if bits&(1<<i) != 0 {
				list = append(list, right)
			}
		}
		previous = string(name)
		granted[previous] = list
	}
	return granted, nil
}
