// Package nodelist defines the list of nodes that a client learns from its cluster: the
// request, the rule for adopting a list, and the file that stores it
// (docs/spec/membership.md).
package nodelist

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/wireop"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig"
)

// Op asks a node for its node list.
const Op protocol.Op = wireop.NodeList

const (
	wireVersion = 1
	maxNodes    = 64
	maxAddrs    = 64
	maxAddr     = 512 // bytes
)

// A Node is one entry of a List.
type Node struct {
	Name  string           `json:"name"`
	Key   config.PublicKey `json:"key"`
	Addrs []string         `json:"addrs"` // multiaddrs
}

// A List is the part of a cluster file that clients can learn. The order of Nodes has no meaning.
type List struct {
	MinThreshold int    `json:"min_threshold"`
	Nodes        []Node `json:"nodes"`
}

// FromCluster returns the list of a cluster file.
func FromCluster(c *config.Cluster) *List {
	l := &List{MinThreshold: c.LeastThreshold()}
	for _, m := range c.Members {
		l.Nodes = append(l.Nodes, Node{m.Name, m.Key, m.Addrs})
	}
	return l
}

// Keys returns the keys of the nodes.
func (l *List) Keys() (keys [][32]byte) {
	for _, n := range l.Nodes {
		keys = append(keys, n.Key)
	}
	return keys
}

// Request returns the request for the list.
func Request() []byte { return []byte{wireVersion, byte(Op)} }

// Answer returns the response that carries l. Equal lists have equal responses.
func Answer(l *List) []byte {
	b := cryptobyte.NewBuilder([]byte{wireVersion, byte(protocol.CodeOK), byte(l.MinThreshold), byte(len(l.Nodes))})
	text := func(s string) {
		b.AddUint16(uint16(len(s)))
		b.AddBytes([]byte(s))
	}
	for _, n := range slices.SortedFunc(slices.Values(l.Nodes), byKey) {
		b.AddBytes(n.Key[:])
		text(n.Name)
		b.AddUint8(uint8(len(n.Addrs)))
		for _, a := range n.Addrs {
			text(a)
		}
	}
	return b.BytesOrPanic()
}

func byKey(a, b Node) int { return bytes.Compare(a.Key[:], b.Key[:]) }

// Digest identifies the list.
func (l *List) Digest() [32]byte { return labelhash.New("tae/v1/node-list").Var(Answer(l)).Sum() }

// ParseAnswer returns the list of a response, sorted by name. An error is the node's
// refusal, or matches protocol.ErrAnswer.
func ParseAnswer(answer []byte) (*List, error) {
	body, err := protocol.OpenAnswer(answer)
	if err != nil {
		return nil, err
	}
	s := cryptobyte.String(body)
	var threshold, count uint8
	ok := s.ReadUint8(&threshold) && s.ReadUint8(&count)
	l := &List{MinThreshold: int(threshold), Nodes: make([]Node, count)}
	for i := range l.Nodes {
		ok = ok && l.Nodes[i].read(&s)
	}
	if !ok || !s.Empty() || !slices.IsSortedFunc(l.Nodes, byKey) {
		return nil, fmt.Errorf("%w: node list", protocol.ErrAnswer)
	}
	if err := l.check(); err != nil {
		return nil, fmt.Errorf("%w: node list: %w", protocol.ErrAnswer, err)
	}
	slices.SortFunc(l.Nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	return l, nil
}

func (n *Node) read(s *cryptobyte.String) bool {
	var text cryptobyte.String
	var count uint8
	if !s.CopyBytes(n.Key[:]) || !s.ReadUint16LengthPrefixed(&text) || !s.ReadUint8(&count) {
		return false
	}
	n.Name = string(text)
	for range count {
		if !s.ReadUint16LengthPrefixed(&text) {
			return false
		}
		n.Addrs = append(n.Addrs, string(text))
	}
	return true
}

func (l *List) check() error {
	if l.MinThreshold < 1 || l.MinThreshold > len(l.Nodes) || len(l.Nodes) > maxNodes {
		return fmt.Errorf("%d nodes with min_threshold %d; need 1 <= min_threshold <= nodes <= %d", len(l.Nodes), l.MinThreshold, maxNodes)
	}
	for i, n := range l.Nodes {
		err := cmp.Or(config.CheckName(n.Name), sig.CheckPublicKey(n.Key[:]))
		switch {
		case err != nil:
		case slices.ContainsFunc(l.Nodes[:i], func(o Node) bool { return o.Name == n.Name || o.Key == n.Key }):
			err = errors.New("duplicate name or key")
		case len(n.Addrs) == 0 || len(n.Addrs) > maxAddrs || slices.ContainsFunc(n.Addrs, invalidAddr):
			err = fmt.Errorf("need 1 to %d addresses of 1 to %d printable ASCII characters", maxAddrs, maxAddr)
		}
		if err != nil {
			return fmt.Errorf("nodes[%d]: %w", i, err)
		}
	}
	return nil
}

func invalidAddr(a string) bool {
	return a == "" || len(a) > maxAddr || strings.ContainsFunc(a, func(r rune) bool { return r <= ' ' || r > '~' })
}

// String describes the list for logs.
func (l *List) String() string {
	var b strings.Builder
	for _, n := range l.Nodes {
		fmt.Fprintf(&b, "%s %v %v, ", n.Name, n.Key, n.Addrs)
	}
	return fmt.Sprintf("%smin_threshold %d", &b, l.MinThreshold)
}
