package access

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/access/rules"
	"github.com/tae/tae/internal/node/admin"
)

const (
	// HistoryFile is the name of the history in a node directory.
	HistoryFile    = "access-history.json"
	historyVersion = 1

	maxRemovals = 10_000
	maxHistory  = 4 << 20 // bytes; a removal takes less than 200
)

// A History is what a node remembers of earlier versions. Nodes remember differently, so it serves
// only for warnings, and must decide nothing.
type History struct {
	Removed []Removal `json:"removed,omitempty"` // the oldest first
	// Overridden is set from `keyset serve` until the node takes another version.
	Overridden bool `json:"overridden,omitempty"`
	// Dropped is set until the operator's next approval.
	Dropped *admin.DroppedApproval `json:"dropped,omitempty"`
}

// A Removal says that the version with this serial no longer listed a key for a client.
type Removal struct {
	Key    config.PublicKey `json:"key"`
	Client string           `json:"client"`
	Serial uint64           `json:"serial"`
}

type storedHistory struct {
	Version int `json:"version"`
	History
}

// LoadHistory reads the history of the node in dir, which may be running. A missing or damaged file
// counts as empty.
func LoadHistory(dir string) History {
	return parseHistory(textfile.ReadFileExact(filepath.Join(dir, HistoryFile), maxHistory))
}

func parseHistory(text []byte, readErr error) History {
	var stored storedHistory
	if readErr != nil || len(text) > maxHistory {
		return History{}
	}
	if err := json.Unmarshal(text, &stored); err != nil || stored.Version != historyVersion {
		return History{}
	}
	return stored.History
}

func (h History) encode() []byte {
	text, _ := json.Marshal(storedHistory{historyVersion, h}) // strings and numbers only
	return text
}

// after returns the history once the node has taken a version in place of the clients before.
func (h History) after(before *config.Access, taken Document, waiting rules.Version) History {
	h.Overridden = false
	if !taken.HasFile() {
		return h
	}
	if rules.Displaces(taken.Version, waiting) {
		h.Dropped = &admin.DroppedApproval{Serial: waiting.Serial, Hash: waiting.File, BySerial: taken.Serial, ByHash: taken.File}
	}
	h.Removed = slices.Clone(h.Removed)
	for _, name := range slices.Sorted(maps.Keys(before.Clients)) {
		kept := taken.Parsed.Clients[name].AllKeys()
		for _, key := range before.Clients[name].AllKeys() {
			if !slices.Contains(kept, key) {
				h.Removed = append(h.Removed, Removal{key, name, taken.Serial})
			}
		}
	}
	h.Removed = h.Removed[max(0, len(h.Removed)-maxRemovals):]
	return h
}

// Returning returns the keys and the names that a change adds although earlier versions have removed
// them, each with its last removal.
func (h History) Returning(before, after *config.Access) (keys, names []Removal) {
	listed, byKey, byName := map[config.PublicKey]bool{}, map[config.PublicKey]Removal{}, map[string]Removal{}
	for _, client := range before.Clients {
		for _, key := range client.AllKeys() {
			listed[key] = true
		}
	}
	for _, r := range h.Removed {
		byKey[r.Key], byName[r.Client] = r, r
	}
	for _, name := range slices.Sorted(maps.Keys(after.Clients)) {
		for _, key := range after.Clients[name].AllKeys() {
			if r, removed := byKey[key]; removed && !listed[key] {
				keys = append(keys, r)
			}
		}
		_, present := before.Clients[name]
		if r, removed := byName[name]; removed && !present {
			names = append(names, r)
		}
	}
	return keys, names
}

// remember replaces the history. If it cannot be stored, only warnings are lost. Callers hold mu.
func (k *Keeper) remember(h History) {
	k.history = h
	if err := k.cfg.Records.FS().WriteFileAtomic(HistoryFile, h.encode(), 0o600); err != nil {
		k.cfg.Logger.Warn("cannot store the history of the access file, so `tae-node access approve` may not warn of removed keys", zap.Error(err))
	}
}
