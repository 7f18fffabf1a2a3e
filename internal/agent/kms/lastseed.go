package kms

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/base/textfile"
)

// lastSeed is the seed that the plugin has wrapped last. It is a ciphertext, of which etcd has
// copies. The zero value has no seed and no file. It is safe for concurrent use.
type lastSeed struct {
	mu     sync.Mutex
	file   string // empty if the seed is only kept in memory
	object []byte
	keyID  string
}

// open takes the seed from a file, if that exists. Later seeds go there even after an error.
func (s *lastSeed) open(file string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.file = file

	object, err := textfile.ReadFileExact(file, int64(maxObject))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	id, err := keyID(object)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	s.object, s.keyID = object, id
	return nil
}

// set replaces the seed. An error concerns only the file.
func (s *lastSeed) set(object []byte, keyID string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.object, s.keyID = object, keyID

	if s.file == "" {
		return nil
	}
	return atomicfile.WriteBytes(s.file, object, atomicfile.Options{NoFollow: true})
}

// under returns the seed if it has this key ID, and otherwise nil.
func (s *lastSeed) under(keyID string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keyID != keyID {
		return nil
	}
	return s.object
}
