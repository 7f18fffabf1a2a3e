package config

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/tae/tae/internal/crypto/labelhash"
)

// NodesHash returns a hash of the cluster's name and of its nodes' names, keys and addresses,
// in any order. Unlike Hash, it is the same for a client that knows only the nodes' descriptors.
func (c *Cluster) NodesHash() [32]byte {
	h := labelhash.New("tae/v1/cluster-nodes").Var([]byte(c.Name)).Uint32(uint32(len(c.Members)))
	byName := func(a, b Member) int { return cmp.Compare(a.Name, b.Name) }
	for _, m := range slices.SortedFunc(slices.Values(c.Members), byName) {
		h.Var([]byte(m.Name)).Fixed(m.Key[:]).Uint32(uint32(len(m.Addrs)))
		for _, a := range m.Addrs {
			h.Var([]byte(a))
		}
	}
	return h.Sum()
}

// AccessHashNote explains why a node under an access file has another Hash than its cluster file.
const AccessHashNote = "the cluster hash includes the access file's clients, so compare the nodes hash"

// Fingerprint returns 128 bits of a hash of the key, in hexadecimal, for people to compare.
func (k PublicKey) Fingerprint() string {
	sum := labelhash.New("tae/v1/key-fingerprint").Fixed(k[:]).Sum()
	return hex.EncodeToString(sum[:16])
}

// Differences lists the terms in which what exists differs from what an operator asked for.
type Differences []string

// Compare adds a term unless both of its values are equal. An empty value stands for none.
func (d *Differences) Compare(term, found, wanted string) {
	if found != wanted {
		*d = append(*d, fmt.Sprintf("%s: found %s, wanted %s", term, cmp.Or(found, "none"), cmp.Or(wanted, "none")))
	}
}

// String returns the differences, each indented on a new line.
func (d Differences) String() string { return "\n  " + strings.Join(d, "\n  ") }

// CompareNodes compares what NodesHash covers.
func (c *Cluster) CompareNodes(want *Cluster) (d Differences) {
	d.Compare("cluster", c.Name, want.Name)
	var names []string
	for _, m := range slices.Concat(c.Members, want.Members) {
		names = append(names, m.Name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		d.Compare("node "+name, describeMember(c.Member(name)), describeMember(want.Member(name)))
	}
	return d
}

func describeMember(m *Member) string {
	if m == nil {
		return ""
	}
	return fmt.Sprintf("%v at %s", m.Key, strings.Join(m.Addrs, " "))
}

// Matches reports whether file holds this descriptor already. It fails and shows the difference
// if the file holds anything else.
func (d *Descriptor) Matches(file string) (bool, error) {
	if _, err := os.Lstat(file); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	old, err := loadDescriptor(file)
	if err != nil {
		return false, err
	}
	var diff Differences
	diff.Compare("cluster", old.Cluster, d.Cluster)
	diff.Compare("node", old.Node, d.Node)
	diff.Compare("client", old.Client, d.Client)
	diff.Compare("key", old.Key.String(), d.Key.String())
	diff.Compare("addrs", strings.Join(old.Addrs, " "), strings.Join(d.Addrs, " "))
	if len(diff) > 0 {
		return false, fail(file, "is another descriptor; remove it to write a new one:%v", diff)
	}
	return true, nil
}
