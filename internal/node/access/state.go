package access

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/access/rules"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/sig"
)

const (
	// File is the name of the state in a node directory. It has no secret, and commands read it
	// without the passphrase.
	File          = "access.json"
	formatVersion = 1

	// maxState is in bytes. The state has two files, and JSON writes a character with up to six.
	maxState = 16 * config.MaxAccess
)

// A Document is a version with its file.
type Document struct {
	rules.Signed
	Text   string
	Parsed *config.Access // nil if the version has no file
}

// ParseDocument returns the unsigned version that a file's text makes with this many approvals.
// name is the file's name in errors.
func ParseDocument(name, text string, approvals int) (Document, error) {
	parsed, err := config.ParseAccess(name, text)
	if err != nil {
		return Document{}, err
	}
	version := rules.Version{Serial: uint64(parsed.Serial), Approvals: approvals, File: rules.HashFile(text)}
	return Document{rules.Signed{Version: version}, text, parsed}, nil
}

// Approved returns the document as a policy.Gate takes it.
func (d Document) Approved() policy.Approved {
	return policy.Approved{File: d.Parsed, Approvals: d.Approvals}
}

// A State is what a node stores. The zero value is that of a node that has never had a version.
type State struct {
	InForce Document
	Waiting Document // the operator's approval of the next version, if it has a file
	// Unconfirmed is set until other members have confirmed InForce; see rules.View.Confirm.
	Unconfirmed bool
	Provisional bool // see rules.View
}

type storedState struct {
	Version     int            `json:"version"`
	InForce     storedDocument `json:"in_force"`
	Waiting     storedDocument `json:"waiting,omitzero"`
	Unconfirmed bool           `json:"unconfirmed,omitempty"`
	Provisional bool           `json:"provisional,omitempty"`
}

type storedDocument struct {
	Serial     uint64            `json:"serial"`
	Approvals  int               `json:"approvals,omitempty"`
	Hash       config.Hash       `json:"hash,omitzero"`
	Signatures []storedSignature `json:"signatures,omitempty"`
	Text       string            `json:"file,omitempty"`
}

type storedSignature struct {
	Signer config.PublicKey `json:"signer"`
	Value  []byte           `json:"signature"`
}

func (d Document) stored() storedDocument {
	stored := storedDocument{Serial: d.Serial, Approvals: d.Approvals, Hash: d.File, Text: d.Text}
	for _, s := range d.Signatures {
		stored.Signatures = append(stored.Signatures, storedSignature{s.Signer, s.Value[:]})
	}
	return stored
}

// document checks that the file is intact. It verifies no signature: the signers may have been
// blocked or replaced since, which must not take a version out of force.
func (stored storedDocument) document() (d Document, err error) {
	want := rules.Version{Serial: stored.Serial, Approvals: stored.Approvals, File: stored.Hash}
	d.Version = want
	if want.HasFile() {
		if d, err = ParseDocument(fmt.Sprintf("version %d of the access file", stored.Serial), stored.Text, stored.Approvals); err != nil {
			return Document{}, err
		}
	}
	for _, s := range stored.Signatures {
		if len(s.Value) != sig.Size {
			return Document{}, errors.New("a signature is malformed")
		}
		d.Signatures = append(d.Signatures, rules.Signature{Signer: s.Signer, Value: [sig.Size]byte(s.Value)})
	}
	if d.Version != want || d.Text != stored.Text || !wellFormed(d.Signed) {
		return Document{}, errors.New("a version does not match its file")
	}
	return d, nil
}

func (s State) encode() []byte {
	text, _ := json.Marshal(storedState{formatVersion, s.InForce.stored(), s.Waiting.stored(), s.Unconfirmed, s.Provisional}) // strings and numbers only
	return text
}

// ParseState reads the content of File.
func ParseState(text []byte) (State, error) {
	var stored storedState
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&stored); err != nil {
		return State{}, err
	}
	if stored.Version != formatVersion {
		return State{}, fmt.Errorf("version %d is not supported; this program reads version %d", stored.Version, formatVersion)
	}
	inForce, err1 := stored.InForce.document()
	waiting, err2 := stored.Waiting.document()
	return State{inForce, waiting, stored.Unconfirmed, stored.Provisional}, errors.Join(err1, err2)
}

// Save replaces the state of a node. Unless its Keeper calls it, the node must be stopped.
func (s State) Save(dir disk.FS) error { return dir.WriteFileAtomic(File, s.encode(), 0o600) }

// Load reads the state of the node in dir, which may be running.
func Load(dir string) (State, error) {
	file := filepath.Join(dir, File)
	return load(file, func() ([]byte, error) { return textfile.ReadFileExact(file, maxState) })
}

// readUnerased repeats a reading that has met zeros. A running node overwrites the file that it has just
// replaced, which a command may still have open. Zeros that stay are damage.
func readUnerased(read func() ([]byte, error)) (text []byte, err error) {
	const readings = 3
	for range readings {
		text, err = read()
		if err != nil || !bytes.Contains(text, []byte{0}) {
			break
		}
	}
	return text, err
}

func load(name string, read func() ([]byte, error)) (State, error) {
	text, err := readUnerased(read)
	if errors.Is(err, fs.ErrNotExist) {
		return State{}, nil
	}
	if err != nil {
		return State{}, fmt.Errorf("%w: %w", config.ErrConfig, err)
	}
	if len(text) == 0 { // the version is lost; a missing file would pass for a node that has never had one
		return State{Unconfirmed: true}, nil
	}
	s, err := ParseState(text)
	if err != nil {
		return State{}, fmt.Errorf("%w: %s: %v; if it is damaged, make it an empty file and start the node, which then waits for the other members' version; do not delete it", config.ErrConfig, name, err)
	}
	return s, nil
}

// Left returns the state after the node has gone back to its own files. It keeps the serial:
// signatures stay valid, so a faulty member could otherwise bring back any earlier version.
func (s State) Left() State {
	return State{InForce: Document{Signed: rules.Signed{Version: rules.Version{Serial: s.InForce.Serial}}}}
}

// CheckSetting fails if a node would ignore its version, and so admit clients that it has removed.
func (s State) CheckSetting(required int) error {
	if required == 0 && s.InForce.HasFile() {
		return fmt.Errorf("access_approvals: missing, but version %d of the access file is in force; set it to %d; to go back to this node's own files, then run `tae-node access leave`",
			s.InForce.Serial, s.InForce.Approvals)
	}
	return nil
}
