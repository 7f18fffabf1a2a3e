package tokenlist

import (
	"bufio"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
)

// A spool keeps numbered records in a temporary file. They are encrypted under a key that is
// only in memory, because a token that outlives its use undoes the destruction of the old epoch.
// After flush, get is safe for concurrent use.
type spool struct {
	file    *os.File
	removed bool
	out     *bufio.Writer
	aead    cipher.AEAD
	offsets []int64 // of each record, and of the end
}

func newSpool() (*spool, error) {
	var key [32]byte
	_, _ = rand.Read(key[:]) // never fails: crypto/rand stops the program instead
	defer clear(key[:])
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	file, err := os.CreateTemp("", "tae-*.tokens.tmp") // mode 0600
	if err != nil {
		return nil, spoolError(err)
	}
	s := &spool{file: file, out: bufio.NewWriterSize(file, bufferSize), aead: aead, offsets: []int64{0}}
	s.removed = os.Remove(file.Name()) == nil // some systems cannot remove an open file
	return s, nil
}

func spoolError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("keeping the tokens in a temporary file: %w; set TMPDIR to a directory with room for the list", err)
}

func (s *spool) count() int { return len(s.offsets) - 1 }

func recordNonce(number int) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 4, 12), uint64(number))
}

func (s *spool) add(record []byte) error {
	number := s.count()
	sealed := s.aead.Seal(s.out.AvailableBuffer(), recordNonce(number), record, nil)
	s.offsets = append(s.offsets, s.offsets[number]+int64(len(sealed)))
	_, err := s.out.Write(sealed)
	return spoolError(err)
}

func (s *spool) flush() error { return spoolError(s.out.Flush()) }

func (s *spool) get(number int) ([]byte, error) {
	sealed := make([]byte, s.offsets[number+1]-s.offsets[number])
	if _, err := s.file.ReadAt(sealed, s.offsets[number]); err != nil {
		return nil, fmt.Errorf("reading the temporary copy of the tokens: %w", err)
	}
	record, err := s.aead.Open(sealed[:0], recordNonce(number), sealed, nil)
	if err != nil {
		return nil, errSpoolChanged
	}
	return record, nil
}

var errSpoolChanged = errors.New("the temporary copy of the tokens was changed; run again")

func (s *spool) close() error {
	err := s.file.Close()
	if !s.removed {
		err = errors.Join(err, os.Remove(s.file.Name()))
	}
	return err
}
