package filetree

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/tae/tae/internal/base/atomicfile"
)

// originAttribute holds an origin (docs/spec/outputs.md). It is apart from the stamp, which 0.18.0 compares as a whole.
const originAttribute = atomicfile.OriginAttribute

// The labels of an origin's tags, and their lengths in bytes.
const (
	labelScope, scopeBytes = "tae/v1/output-scope", 8
	labelAAD, aadBytes     = "tae/v1/output-aad", 16
)

// An origin says what a stamp does not: from which file an output was made, since two may have equal sizes and
// times, and with which associated data.
type origin struct {
	inode uint64
	// The tags are hexadecimal, and empty for a plaintext. scope shows whether this client has written the origin for the
	// output's present stamp. Otherwise aad says nothing.
	scope, aad string
}

// origin returns the origin of an output with this stamp. Without terms, it has no tags.
func (t *Terms) origin(inode uint64, stamp string, aad []byte) origin {
	if t == nil {
		return origin{inode: inode}
	}

	scopeTag := t.KeyedHash(labelScope).Var([]byte(stamp)).Sum()
	aadTag := t.KeyedHash(labelAAD).Var([]byte(stamp)).Var(aad).Sum()
	return origin{inode: inode, scope: hex.EncodeToString(scopeTag[:scopeBytes]), aad: hex.EncodeToString(aadTag[:aadBytes])}
}

// String returns the attribute's value. Its first field is the version of the format.
func (o origin) String() string {
	if o.scope == "" {
		return fmt.Sprintf("1 %d", o.inode)
	}
	return fmt.Sprintf("1 %d %s %s", o.inode, o.scope, o.aad)
}

// parseOrigin accepts only what String returns.
func parseOrigin(value string) (o origin, ok bool) {
	fields := strings.Fields(value)
	if len(fields) < 2 {
		return origin{}, false
	}

	inode, err := strconv.ParseUint(fields[1], 10, 64)
	if err != nil {
		return origin{}, false
	}
	o.inode = inode
	if len(fields) == 4 {
		o.scope, o.aad = fields[2], fields[3]
	}

	if o.String() != value {
		return origin{}, false
	}
	return o, true
}
