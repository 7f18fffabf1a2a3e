package store

import (
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/secret"
)

// ReadAtMost is Read for a file of at most limit bytes.
func (s *Sealer) ReadAtMost(name string, limit int64) (secret.Bytes, error) {
	if err := disk.CheckSize(s.fs, name, limit); err != nil {
		return secret.Bytes{}, err
	}
	return s.Read(name)
}
