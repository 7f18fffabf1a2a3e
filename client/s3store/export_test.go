package s3store

import "time"

// Shrink lets a test with many cases wait and upload less. It must precede the store's first use.
func (s *Store) Shrink(patience time.Duration, partSize int64) {
	s.retry.patience = patience
	s.minPartSize = partSize
}
