package backupdir

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
)

// The manifest tells whoever ships the directory which files are right, and which were deleted
// on purpose. A shell script reads it, so it is text, and its hashes are those of sha256sum,
// without a label. It is not signed, and so never makes a node delete anything.

const (
	manifestFile = "manifest"
	manifestHead = "tae-backup-manifest 1\n"
	noHash       = "-"
)

// A role says how a file is shipped.
type role string

const (
	roleNeeded  role = "needed"  // the node file, a list or a live epoch
	roleKept    role = "kept"    // any other file that the node wrote
	roleAdopted role = "adopted" // the node cannot vouch for its content
	roleDeleted role = "deleted"
)

type manifest struct {
	sequence uint64
	entries  []manifestEntry // ascending by name
}

type manifestEntry struct {
	name     string
	role     role
	hash     string
	sequence uint64 // of a list; otherwise 0
}

func fileHash(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

func (m manifest) encode() []byte {
	b := fmt.Appendf(nil, "%ssequence %d\n", manifestHead, m.sequence)
	for _, e := range m.entries {
		b = fmt.Appendf(b, "%s %s %s %d\n", e.name, e.role, e.hash, e.sequence)
	}
	return fmt.Appendf(b, "end %s\n", fileHash(b))
}

// Numbers have at most 15 digits, which awk compares exactly.
var (
	sequenceLine = lazyregexp.New(`^sequence ([0-9]{1,15})$`)
	entryLine    = lazyregexp.New(`^([0-9a-z-]{1,64}\.age) (needed|kept|adopted|deleted) (-|[0-9a-f]{64}) ([0-9]{1,15})$`)

	errManifest = fmt.Errorf("%w: malformed manifest, or one of another version", ErrInvalid)
)

// parseManifest accepts only what encode returns.
func parseManifest(text []byte) (manifest, error) {
	lines := strings.Split(string(text), "\n")
	if len(text) > maxFile || len(lines) < 4 {
		return manifest{}, errManifest
	}
	var m manifest
	fields := sequenceLine().FindStringSubmatch(lines[1])
	if fields == nil {
		return manifest{}, errManifest
	}
	m.sequence, _ = strconv.ParseUint(fields[1], 10, 64) // the pattern admits only numbers
	previous := ""
	for _, line := range lines[2 : len(lines)-2] {
		fields := entryLine().FindStringSubmatch(line)
		if fields == nil || fields[1] <= previous {
			return manifest{}, errManifest
		}
		previous = fields[1]
		sequence, _ := strconv.ParseUint(fields[4], 10, 64)
		m.entries = append(m.entries, manifestEntry{fields[1], role(fields[2]), fields[3], sequence})
	}
	if !bytes.Equal(m.encode(), text) { // which checks the first and the last line
		return manifest{}, errManifest
	}
	return m, nil
}

// deleted reports whether the manifest names a file as deleted.
func (m manifest) deleted(name string) bool { return m.roleOf(name) == roleDeleted }

// roleOf returns "" for a file that the manifest does not name.
func (m manifest) roleOf(name string) role {
	i, found := slices.BinarySearchFunc(m.entries, name, func(e manifestEntry, name string) int { return strings.Compare(e.name, name) })
	if !found {
		return ""
	}
	return m.entries[i].role
}
