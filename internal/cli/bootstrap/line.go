// Package bootstrap implements `tae-node setup` and `tae-client setup` (docs/spec/setup.md). Each
// participant publishes a Line. All lines form a List, which determines the cluster, and whose code the
// participants compare. Every step can be repeated after an interruption.
package bootstrap

import (
	"bytes"
	"encoding/base32"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/node/setup"
)

type role uint8

const (
	roleNode   role = 1
	roleClient role = 2
)

// Terms are what all nodes must agree on.
type Terms struct {
	Cluster string
	N, T    int
}

func (t Terms) String() string {
	return fmt.Sprintf("--cluster %s --nodes %d --threshold %d", t.Cluster, t.N, t.T)
}

// A Line is the public description of a node, or of the first client.
type Line struct {
	role role
	name string
	key  config.PublicKey

	// Only a node has these.
	terms  Terms
	addr   string
	backup [16]byte // a hash of its backup recipient

	keyset string // only of the client
}

// The digits 1 and 0 are not in the alphabet, so they delimit a line even without its hyphens.
const (
	linePrefix = "tae-setup-1-"
	lineSuffix = "-0"
)

var lineEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

func hashRecipient(recipient string) [16]byte {
	sum := labelhash.New("tae/v1/setup-backup").Var([]byte(recipient)).Sum()
	return [16]byte(sum[:])
}

// check validates all fields but the key. Its errors name the flag that the field comes from.
func (l Line) check() error {
	if err := config.CheckName(l.name); err != nil {
		return fmt.Errorf("--name: %w", err)
	}
	if l.role == roleClient {
		if err := config.CheckName(l.keyset); err != nil {
			return fmt.Errorf("--keyset: %w", err)
		}
		return nil
	}
	switch majority := config.MinThreshold(l.terms.N); {
	case l.terms.N < 3 || l.terms.N > 9:
		return errors.New("--nodes: must be 3 to 9")
	case l.terms.T < 2 || l.terms.T > majority: // a new client believes a majority, which must not be fewer than t
		return fmt.Errorf("--threshold: must be at least 2, and at most a majority of the nodes, which is %d", majority)
	case len(l.addr) > 255 || strings.ContainsFunc(l.addr, func(r rune) bool { return r <= ' ' || r > '~' }): // it is shown on terminals
		return errors.New("--addr: expected HOST:PORT in at most 255 ASCII characters, without spaces")
	case p2p.CheckAddrs(config.Multiaddrs([]string{l.addr}), false) != nil: // nobody's settings enable QUIC
		return fmt.Errorf("--addr: expected HOST:PORT with a TCP port, such as n1.example.org:7700 or [2001:db8::1]:7700, not %q", l.addr)
	}
	_, err := setup.NewDescriptor(l.terms.Cluster, []string{l.addr})
	return err
}

// flags returns the flags that gave the line, as far as it has them.
func (l Line) flags() string {
	if l.role == roleClient {
		return fmt.Sprintf("--name %s --keyset %s", l.name, l.keyset)
	}
	return fmt.Sprintf("--name %s --addr %s %v", l.name, l.addr, l.terms)
}

// encode returns the fields and their checksum.
func (l Line) encode() []byte {
	b := appendText([]byte{byte(l.role)}, l.name)
	b = append(b, l.key[:]...)
	if l.role == roleClient {
		b = appendText(b, l.keyset)
	} else {
		b = appendText(b, l.terms.Cluster)
		b = append(b, byte(l.terms.N), byte(l.terms.T))
		b = appendText(b, l.addr)
		b = append(b, l.backup[:]...)
	}
	sum := labelhash.New("tae/v1/setup-line").Var(b).Sum()
	return append(b, sum[:4]...)
}

func appendText(b []byte, text string) []byte { return append(append(b, byte(len(text))), text...) }

// String returns the line as it is sent. The name in front is only for people.
func (l Line) String() string {
	return l.name + ": " + linePrefix + lineEncoding.EncodeToString(l.encode()) + lineSuffix
}

// decodeLine reverses encode. It does not validate the fields.
func decodeLine(raw []byte) (l Line, ok bool) {
	s := cryptobyte.String(raw)
	var name, keyset, cluster, addr cryptobyte.String
	var n, t uint8
	if !s.ReadUint8((*uint8)(&l.role)) || !s.ReadUint8LengthPrefixed(&name) || !s.CopyBytes(l.key[:]) {
		return l, false
	}
	switch l.role {
	case roleClient:
		ok = s.ReadUint8LengthPrefixed(&keyset)
	case roleNode:
		ok = s.ReadUint8LengthPrefixed(&cluster) && s.ReadUint8(&n) && s.ReadUint8(&t) && s.ReadUint8LengthPrefixed(&addr) && s.CopyBytes(l.backup[:])
	}
	l.name, l.keyset, l.addr = string(name), string(keyset), string(addr)
	l.terms = Terms{string(cluster), int(n), int(t)}
	return l, ok && bytes.Equal(l.encode(), raw)
}

// findLines returns the lines in a text, however they were wrapped or quoted, and the number of damaged ones.
func findLines(text string) (lines []Line, damaged int) {
	for _, rest := range strings.Split(alphanumeric(text), alphanumeric(linePrefix))[1:] {
		body, _, ended := strings.Cut(rest, alphanumeric(lineSuffix))
		raw, err := lineEncoding.DecodeString(body)
		if line, ok := decodeLine(raw); ended && err == nil && ok {
			lines = append(lines, line)
		} else {
			damaged++
		}
	}
	return lines, damaged
}

// alphanumeric returns the ASCII letters and digits of a text, in lower case.
func alphanumeric(text string) string {
	return strings.ToLower(strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' {
			return r
		}
		return -1
	}, text))
}
