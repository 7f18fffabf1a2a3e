package store

import (
	"encoding/hex"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/protocol"
)

// ListByKeyset lists a directory whose files are named by keyset ID, and creates it if it is
// missing.
func ListByKeyset(fsys disk.FS, dir string) (keysets []protocol.KeysetID, err error) {
	if err := fsys.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	names, err := fsys.List(dir)
	for _, name := range names {
		if id, err := hex.DecodeString(name); err == nil && len(id) == len(protocol.KeysetID{}) {
			keysets = append(keysets, protocol.KeysetID(id))
		}
	}
	return keysets, err
}
