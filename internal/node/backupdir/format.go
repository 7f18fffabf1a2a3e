// Package backupdir keeps a node's backup directory current, and reads a copy of it
// (docs/spec/backups.md). The node encrypts the files to keys that it does not have, so that it
// can erase an epoch without losing it.
package backupdir

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/node/backup"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
	"github.com/tae/tae/sig"
)

const (
	magic     = "TAEG"
	version   = 1
	labelFile = "tae/v1/backup-file"

	headSize = len(magic) + 2 + 32 + 8
)

type kind uint8

const (
	kindNode  kind = 1
	kindList  kind = 2
	kindEpoch kind = 3
)

// Errors about one file.
var (
	ErrInvalid  = errors.New("invalid backup file")
	ErrForeign  = errors.New("not signed by the expected node")
	ErrWrongKey = errors.New("none of the given backup keys decrypts it")
)

// sign returns the plaintext of a file. Anybody can encrypt to a recipient, so only the
// signature shows who wrote it.
func sign(key ed25519.PrivateKey, k kind, written time.Time, body ...[]byte) secret.Bytes {
	head := append(append([]byte(magic), version, byte(k)), key[ed25519.SeedSize:]...)
	head = binary.BigEndian.AppendUint64(head, uint64(max(0, written.Unix())))
	b := slices.Concat(slices.Concat([][]byte{head}, body, [][]byte{make([]byte, sig.Size)})...) // one copy, which the caller wipes
	end := len(b) - sig.Size
	signature := sig.Sign(key, labelFile, labelhash.New(labelFile).Var(b[:end]).Sum())
	copy(b[end:], signature[:])
	return secret.New(b)
}

// A signed is a plaintext with a valid signature by the key that it names.
type signed struct {
	signer  config.PublicKey
	written time.Time
	body    []byte
}

func verify(plain secret.Bytes, want kind) (signed, error) {
	b := plain.Expose()
	end := len(b) - sig.Size
	switch {
	case bytes.HasPrefix(b, []byte("age-encryption.org/")):
		return signed{}, fmt.Errorf("%w: it is still encrypted; pass the output of `tae-node backup open`", ErrInvalid)
	case end < headSize || string(b[:len(magic)]) != magic:
		return signed{}, fmt.Errorf("%w: it is truncated, or no node wrote it", ErrInvalid)
	case b[4] != version:
		return signed{}, fmt.Errorf("%w: version %d, this program reads version %d", ErrInvalid, b[4], version)
	}
	s := signed{config.PublicKey(b[6:]), time.Unix(int64(binary.BigEndian.Uint64(b[38:])&(1<<37-1)), 0).UTC(), b[headSize:end]}
	if !sig.Verify(s.signer[:], labelFile, labelhash.New(labelFile).Var(b[:end]).Sum(), b[end:]) {
		return signed{}, fmt.Errorf("%w: its signature does not verify; it is truncated or forged", ErrInvalid)
	}
	if kind(b[5]) != want {
		return signed{}, fmt.Errorf("%w: it is another kind of file", ErrInvalid)
	}
	return s, nil
}

func (s signed) by(node config.PublicKey) error {
	if s.signer != node {
		return fmt.Errorf("%w: the node with key %v wrote it, not %v", ErrForeign, s.signer, node)
	}
	return nil
}

// Configuration is the content of a node's three YAML files, and what it remembers of other nodes.
type Configuration struct {
	Settings string `json:"settings"`
	Cluster  string `json:"cluster"`
	Policy   string `json:"policy"`

	Blocked string `json:"blocked,omitempty"` // see JoinKeys
	Former  string `json:"former,omitempty"`  // the record of package former

	Access     string `json:"access,omitempty"`     // the state of package access
	Tombstones string `json:"tombstones,omitempty"` // the record of package tombstones
}

// JoinKeys returns the value of Configuration.Blocked.
func JoinKeys(keys [][32]byte) string {
	var texts []string
	for _, key := range keys {
		texts = append(texts, config.PublicKey(key).String())
	}
	return strings.Join(texts, " ")
}

// A NodeFile is everything that a node needs besides its key shares. It is secret.
type NodeFile struct {
	Name string `json:"name"`
	Configuration
	Recipients []string `json:"recipients"`
	Code       string   `json:"code"` // for `backup confirm`
	// FullCode also confirms that all listed epochs open, whatever their recipients.
	FullCode string `json:"full_code,omitempty"`
	// Lists has each list's lowest valid sequence number, by keyset ID in hexadecimal.
	Lists map[string]uint64 `json:"lists"`

	Key     config.PublicKey `json:"-"`
	Written time.Time        `json:"-"`
	Seed    secret.Bytes     `json:"-"` // of the identity key
}

func (f *NodeFile) encode(key ed25519.PrivateKey, now time.Time) secret.Bytes {
	text, _ := json.Marshal(f) // strings and numbers only
	return sign(key, kindNode, now, key[:ed25519.SeedSize], text)
}

func parseNodeFile(plain secret.Bytes) (*NodeFile, error) {
	s, err := verify(plain, kindNode)
	if err != nil {
		return nil, err
	}
	f := &NodeFile{Key: s.signer, Written: s.written}
	if len(s.body) < ed25519.SeedSize || json.Unmarshal(s.body[ed25519.SeedSize:], f) != nil || config.CheckName(f.Name) != nil || config.CheckName(f.Code) != nil ||
		f.FullCode != "" && config.CheckName(f.FullCode) != nil {
		return nil, fmt.Errorf("%w: malformed node file", ErrInvalid)
	}
	key := ed25519.NewKeyFromSeed(s.body[:ed25519.SeedSize])
	defer clear(key)
	if config.PublicKey(key[ed25519.SeedSize:]) != s.signer {
		return nil, fmt.Errorf("%w: its identity key belongs to another node", ErrInvalid)
	}
	f.Seed = secret.New(key.Seed())
	return f, nil
}

// A List says which epoch files of a keyset count, and as what.
type List struct {
	ID       string        `json:"id"`
	Name     string        `json:"name"`
	Sequence uint64        `json:"sequence"`
	Disabled bool          `json:"disabled,omitempty"`
	Deleted  bool          `json:"deleted,omitempty"`
	Epochs   []ListedEpoch `json:"epochs"`            // ascending
	Deletion store.Wait    `json:"deletion,omitzero"` // files of 0.9.0 and older lack it

	Written time.Time `json:"-"`
}

// An EpochState is the state of an epoch in a List. All but Archived are live.
type EpochState string

// The states.
const (
	Active   EpochState = "active"
	Retired  EpochState = "retired"
	Closed   EpochState = "closed"
	Archived EpochState = "archived"
)

// A ListedEpoch names one epoch file.
type ListedEpoch struct {
	Epoch       uint16     `json:"epoch"`
	Attempt     uint16     `json:"attempt"`
	State       EpochState `json:"state"`
	Hold        string     `json:"hold,omitempty"`       // why its destruction is held
	Statements  []byte     `json:"statements,omitempty"` // of the members that have destroyed it
	Destruction store.Wait `json:"destruction,omitzero"` // like List.Deletion
}

func (l *List) encode(key ed25519.PrivateKey, now time.Time) secret.Bytes {
	text, _ := json.Marshal(l) // strings and numbers only
	return sign(key, kindList, now, text)
}

func parseList(plain secret.Bytes, node config.PublicKey) (*List, error) {
	s, err := verify(plain, kindList)
	if err == nil {
		err = s.by(node)
	}
	if err != nil {
		return nil, err
	}
	l := &List{Written: s.written}
	valid := json.Unmarshal(s.body, l) == nil && protocol.CheckName(l.Name) == nil
	for i, e := range l.Epochs {
		valid = valid && slices.Contains([]EpochState{Active, Retired, Closed, Archived}, e.State) && (i == 0 || l.Epochs[i-1].Epoch < e.Epoch)
	}
	if !valid {
		return nil, fmt.Errorf("%w: malformed list", ErrInvalid)
	}
	return l, nil
}

// An Epoch is the verified content of an epoch file. It is secret.
type Epoch struct {
	Signer  config.PublicKey // the member whose share it is
	Attempt *keygen.Attempt  // complete, and unable to sign
	Index   store.IndexEntry
	Written time.Time
	// Active is set if the epoch's certificate was born retired. Clients accept that only
	// beside a certificate of an active epoch of the same generation.
	Active *protocol.Certificate
}

func encodeEpoch(key ed25519.PrivateKey, now time.Time, state secret.Bytes, entry store.IndexEntry, active *protocol.Certificate) secret.Bytes {
	var rest []byte
	if active != nil {
		rest = active.Append(nil)
	}
	return sign(key, kindEpoch, now, backup.EntryHead(state, entry), state.Expose(), rest)
}

// ParseEpoch verifies a decrypted epoch file: its signature, the signatures of all members on
// the certificate, and that the keys fit it. The caller must check the Signer.
func ParseEpoch(plain secret.Bytes) (*Epoch, error) {
	s, err := verify(plain, kindEpoch)
	if err != nil {
		return nil, err
	}
	e, body := &Epoch{Signer: s.signer, Written: s.written}, cryptobyte.String(s.body)
	if e.Attempt, e.Index, err = backup.ReadEntry(&body, s.signer); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if !body.Empty() {
		if e.Active, err = protocol.ParseCertificate(body); err == nil {
			err = e.Active.Verify(e.Attempt.Terms().Members)
		}
	}
	if err != nil {
		e.Attempt.Forget()
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return e, nil
}

// File names. The node file is named after the node, since a node cannot read it to see
// whether a directory is its own.

const (
	suffix     = ".age"
	nodePrefix = "node-"
	// shippedFile holds the Unix time at which the directory was last copied elsewhere.
	shippedFile = "shipped"
)

func nodeName(node config.PublicKey) string {
	return fmt.Sprintf("%s%x%s", nodePrefix, node[:8], suffix)
}

func isNodeName(name string) bool {
	return strings.HasPrefix(name, nodePrefix) && strings.HasSuffix(name, suffix)
}

func listName(keyset protocol.KeysetID) string { return keyset.String() + "-list" + suffix }

func epochName(id keygen.ID) string {
	return fmt.Sprintf("%v-%d-%d%s", id.Keyset, id.Epoch, id.Attempt, suffix)
}

// parseName returns the attempt that an epoch file is named after. For a list, its epoch is 0.
func parseName(name string) (id keygen.ID, ok bool) {
	parts := strings.Split(strings.TrimSuffix(name, suffix), "-")
	keyset, err := hex.DecodeString(parts[0])
	if err != nil || len(keyset) != len(id.Keyset) {
		return id, false
	}
	id.Keyset = protocol.KeysetID(keyset)
	if len(parts) != 3 {
		return id, name == listName(id.Keyset)
	}
	epoch, _ := strconv.ParseUint(parts[1], 10, 16) // the comparison below finds every error
	attempt, _ := strconv.ParseUint(parts[2], 10, 16)
	id.Epoch, id.Attempt = uint16(epoch), uint16(attempt)
	return id, epoch > 0 && name == epochName(id)
}
