package store

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/chacha20poly1305"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/secret"
)

const (
	sealFile  = "seal.tae"
	sealMagic = "TAES"
	fileMagic = "TAEF"

	fileVersion = 1

	labelSealCheck = "tae/v1/seal-check"
	labelSealKey   = "tae/v1/seal-key"
)

// Errors of stored files. They are wrapped with the name of the file and the remedy.
var (
	ErrPassphrase = errors.New("wrong passphrase")
	ErrDamaged    = errors.New("damaged file")
	ErrForeign    = errors.New("file of another node or kind")
)

// SealCost is the cost of deriving a key from the passphrase with Argon2id, which happens
// once per start.
type SealCost struct {
	Time      uint32
	MemoryKiB uint32
	Threads   uint8
}

// Reasonable reports whether the costs in a file are acceptable.
func (c SealCost) Reasonable() bool {
	return c.Time >= 1 && c.Time <= 64 && c.MemoryKiB <= 4<<20 && c.Threads >= 1
}

// DefaultSealCost is the second recommendation of RFC 9106 section 4, with 64 MiB.
var DefaultSealCost = SealCost{Time: 3, MemoryKiB: 64 << 10, Threads: 4}

// A Sealer encrypts the files of one node directory under its passphrase (docs/spec.md
// section 11.1). Safe for concurrent use.
type Sealer struct {
	fs   disk.FS
	keys []secret.Bytes // the first one encrypts
}

// NewSealer writes seal.tae into a new node directory and returns its Sealer.
func NewSealer(fsys disk.FS, passphrase secret.Bytes, cost SealCost) (*Sealer, error) {
	if _, err := fsys.ReadFile(sealFile); !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s exists already", sealFile)
	}
	own := newSlot(passphrase, cost)
	defer own.master.Wipe()
	if err := writeSeal(fsys, fileVersion, own.record); err != nil {
		return nil, err
	}
	return newSealer(fsys, own, slot{}), nil
}

// OpenSealer reads seal.tae and checks the passphrase.
func OpenSealer(fsys disk.FS, passphrase secret.Bytes) (*Sealer, error) {
	own, other, err := unlock(fsys, passphrase)
	if err != nil {
		return nil, err
	}
	defer own.master.Wipe()
	defer other.master.Wipe()
	return newSealer(fsys, own, other), nil
}

// Stretch derives a key from a passphrase with Argon2id.
func Stretch(passphrase secret.Bytes, salt []byte, c SealCost) secret.Bytes {
	return secret.New(argon2.IDKey(passphrase.Expose(), salt, c.Time, c.MemoryKiB, c.Threads, 32))
}

func newSealer(fsys disk.FS, own, other slot) *Sealer {
	s := &Sealer{fs: fsys, keys: []secret.Bytes{derive(labelSealKey, own.master)}}
	if other.record != nil {
		s.keys = append(s.keys, derive(labelSealKey, other.master))
	}
	return s
}

// Changing reports whether a change of the passphrase is incomplete, so that two passphrases
// open the directory.
func (s *Sealer) Changing() bool { return len(s.keys) > 1 }

// fileHead returns the unencrypted start of a sealed file. It has the file's name, so
// that a file cannot take the place of another.
func fileHead(name string) []byte {
	b := append([]byte(fileMagic), fileVersion, byte(len(name)))
	return append(b, name...)
}

// Write encrypts the content and writes it to the file.
func (s *Sealer) Write(name string, content secret.Bytes) error {
	aead, err := chacha20poly1305.NewX(s.keys[0].Expose())
	if err != nil {
		return err
	}
	b := fileHead(name)
	head := len(b)
	nonce := make([]byte, chacha20poly1305.NonceSizeX)
	_, _ = rand.Read(nonce)
	b = append(b, nonce...)
	b = aead.Seal(b, nonce, content.Expose(), b[:head])
	sum := sha256.Sum256(b)
	return s.fs.WriteFileAtomic(name, append(b, sum[:]...), 0o600)
}

// Read reads and decrypts a file. By its checksum it distinguishes a damaged file from a
// wrong key.
func (s *Sealer) Read(name string) (secret.Bytes, error) {
	b, err := s.fs.ReadFile(name)
	if err != nil {
		return secret.Bytes{}, err
	}
	head := fileHead(name)
	const nonceSize = chacha20poly1305.NonceSizeX
	n := len(b) - sha256.Size
	if n < 0 || sha256.Sum256(b[:max(n, 0)]) != [32]byte(b[max(n, 0):]) {
		return secret.Bytes{}, fmt.Errorf("%s: %w: checksum mismatch", name, ErrDamaged)
	}
	if n < 6 || string(b[:4]) != fileMagic {
		return secret.Bytes{}, fmt.Errorf("%s: %w: not a sealed file", name, ErrForeign)
	}
	if b[4] != fileVersion {
		return secret.Bytes{}, fmt.Errorf("%s: version %d, this program reads %d", name, b[4], fileVersion)
	}
	if n < len(head)+nonceSize || !bytes.Equal(b[:len(head)], head) {
		return secret.Bytes{}, fmt.Errorf("%s: %w: it was written under another name", name, ErrForeign)
	}
	for _, key := range s.keys {
		aead, err := chacha20poly1305.NewX(key.Expose())
		if err != nil {
			return secret.Bytes{}, err
		}
		if content, err := aead.Open(nil, b[len(head):][:nonceSize], b[len(head)+nonceSize:n], head); err == nil {
			return secret.New(content), nil
		}
	}
	return secret.Bytes{}, fmt.Errorf("%s: %w: it does not open with this directory's passphrase", name, ErrForeign)
}

// FS returns the directory, for files that are not sealed.
func (s *Sealer) FS() disk.FS { return s.fs }

// OpenOrNew returns the Sealer of a new directory. If a crash has interrupted an earlier
// Init, it opens the existing one.
func OpenOrNew(root *disk.Root, pass secret.Bytes, cost SealCost) (*Sealer, error) {
	if _, err := root.ReadFile(sealFile); err == nil {
		return OpenSealer(root, pass)
	}
	return NewSealer(root, pass, cost)
}
