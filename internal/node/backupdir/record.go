package backupdir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A node cannot read its backup directory, so it records in its own directory what it has
// written. Losing these files only delays deletions and requires a new confirmation.

const (
	stateFile    = "backups.tae"
	recordDir    = "backups"
	stateVersion = 1
	labelSum     = "tae/v1/backup-sum"
)

// state concerns the whole directory.
type state struct {
	Version    int           `json:"version"`
	Recipients string        `json:"recipients"` // the set that Code belongs to
	Code       string        `json:"code"`
	Confirmed  bool          `json:"confirmed"`
	Used       bool          `json:"used"`       // the directory has had a node file
	Running    time.Duration `json:"running_ns"` // of the node, in total
}

func (s state) fullCode() string { return sum([]byte("full code"), []byte(s.Code))[:12] }

// A moment is a reading of both clocks.
type moment struct {
	Date    time.Time     `json:"date"`
	Running time.Duration `json:"running_ns"`
}

// since goes by the slower clock, so that neither a clock jump nor downtime deletes a file.
func (now moment) since(then moment) time.Duration {
	return min(now.Date.Sub(then.Date), now.Running-then.Running)
}

// A record describes the files of one keyset. One that is in Writer.records is never modified.
type record struct {
	Version int    `json:"version"`
	Name    string `json:"name"`
	// Member says that the node held the active epoch when it last knew of one.
	Member   bool   `json:"member"`
	Sequence uint64 `json:"sequence"`
	Listed   string `json:"listed"` // the sum of what the list says, and to whom; empty if it must be written
	ListSum  string `json:"list_sum"`
	Files    []file `json:"files"` // ascending
	// Deleted has the epoch and attempt of every file that the node has deleted, ascending.
	Deleted [][2]uint16   `json:"deleted,omitempty"`
	Purges  []purgedEpoch `json:"purges,omitempty"`
}

type file struct {
	Epoch      uint16          `json:"epoch"`
	Attempt    uint16          `json:"attempt"`
	State      admin.FileState `json:"state"`
	Since      moment          `json:"since"`      // in that state
	Recipients string          `json:"recipients"` // empty if unknown
	Sum        string          `json:"sum"`        // of the encrypted file
	Damaged    bool            `json:"damaged,omitempty"`
	// Opened is the code with whose confirmation the operator has opened this file.
	Opened string `json:"opened,omitempty"`

	Needed    bool   `json:"needed,omitempty"` // the archive, when the node last looked
	NeedEnded moment `json:"need_ended,omitzero"`
}

func (f file) id(keyset protocol.KeysetID) keygen.ID {
	return keygen.ID{Keyset: keyset, Epoch: f.Epoch, Attempt: f.Attempt}
}

func (f *file) enter(s admin.FileState, now moment) {
	if f.State != s {
		f.State, f.Since = s, now
	}
}

func (r record) clone() record {
	r.Files = slices.Clone(r.Files)
	r.Purges = slices.Clone(r.Purges)
	return r
}

func (r record) equal(o record) bool {
	return r.Name == o.Name && r.Member == o.Member && r.Sequence == o.Sequence && r.Listed == o.Listed && r.ListSum == o.ListSum &&
		slices.Equal(r.Files, o.Files) && slices.Equal(r.Deleted, o.Deleted) && slices.Equal(r.Purges, o.Purges)
}

// file returns the entry of an attempt, which it adds if necessary. The pointer is valid until
// the next call.
func (r *record) file(id keygen.ID) *file {
	i, found := slices.BinarySearchFunc(r.Files, id, func(f file, id keygen.ID) int {
		return cmp.Or(cmp.Compare(f.Epoch, id.Epoch), cmp.Compare(f.Attempt, id.Attempt))
	})
	if !found {
		r.Files = slices.Insert(r.Files, i, file{Epoch: id.Epoch, Attempt: id.Attempt, State: admin.FileUnknown})
	}
	return &r.Files[i]
}

func recordName(keyset protocol.KeysetID) string { return recordDir + "/" + keyset.String() }

func sum(parts ...[]byte) string {
	h := labelhash.New(labelSum)
	for _, p := range parts {
		h.Var(p)
	}
	return fmt.Sprintf("%.16x", h.Sum())
}

func save[T state | record](s *store.Sealer, name string, v T) error {
	text, err := json.Marshal(v)
	if err == nil {
		err = s.Write(name, secret.New(text))
	}
	if err != nil {
		return fmt.Errorf("%s in the node's directory: %w", name, err)
	}
	return nil
}

// load returns the zero value for a file that is missing or damaged.
func load[T state | record](s *store.Sealer, name string) (T, error) {
	var v, none T
	text, err := s.Read(name)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, store.ErrDamaged), errors.Is(err, store.ErrForeign):
		return none, nil
	case err != nil:
		return none, err
	}
	var head struct{ Version int }
	if json.Unmarshal(text.Expose(), &head) != nil || head.Version != stateVersion || json.Unmarshal(text.Expose(), &v) != nil {
		return none, nil
	}
	return v, nil
}
