package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
)

// TakenFile records in a node directory what its share backups contain. It is not secret.
const TakenFile = "share-backups.json"

// Taken is the content of TakenFile.
type Taken struct {
	Version int       `json:"version"`
	Last    time.Time `json:"last"`
	// Newest has the epoch and attempt of each keyset's newest keys in any backup, by keyset ID.
	Newest map[string][2]uint16 `json:"newest"`
}

// LoadTaken returns nil if no share backup was recorded.
func LoadTaken(fsys disk.FS) (*Taken, error) {
	text, err := fsys.ReadFile(TakenFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	t := new(Taken)
	if json.Unmarshal(text, t) != nil || t.Version != 1 || t.Newest == nil {
		return nil, fmt.Errorf("%s is damaged", TakenFile)
	}
	return t, nil
}

// RecordTaken adds a backup to the record.
func (b *Backup) RecordTaken(fsys disk.FS) error {
	t, _ := LoadTaken(fsys) // a damaged record is replaced
	if t == nil {
		t = &Taken{Version: 1, Newest: map[string][2]uint16{}}
	}
	t.Last = b.Made
	for _, e := range b.Epochs() { // ascending
		t.Newest[e.ID] = [2]uint16{e.Epoch, e.Attempt}
	}
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return fsys.WriteFileAtomic(TakenFile, text, 0o600)
}

// Lacks returns the names of the keysets whose active keys are in no recorded backup.
func (t *Taken) Lacks(list []admin.KeysetInfo) (names []string) {
	for _, k := range list {
		if k.Kind == keystate.Active && t.Newest[k.ID] != [2]uint16{k.Epoch, k.Attempt} {
			names = append(names, k.Name)
		}
	}
	return names
}
