package store

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/secret"
)

const (
	// changingVersion is that of seal.tae during a change of the passphrase.
	changingVersion = 2
	labelSealLink   = "tae/v1/seal-link"

	// A record has time, memory, threads, salt and check.
	saltAt     = 4 + 4 + 1
	checkAt    = saltAt + 16
	recordSize = checkAt + 32
	linkSize   = 32
)

// A slot is one passphrase of a directory: its record in seal.tae and the key derived from it.
type slot struct {
	record []byte
	master secret.Bytes
}

func newSlot(passphrase secret.Bytes, cost SealCost) slot {
	var salt [16]byte
	_, _ = rand.Read(salt[:])
	master := Stretch(passphrase, salt[:], cost)
	b := binary.BigEndian.AppendUint32(nil, cost.Time)
	b = binary.BigEndian.AppendUint32(b, cost.MemoryKiB)
	return slot{slices.Concat(append(b, cost.Threads), salt[:], derive(labelSealCheck, master).Expose()), master}
}

func derive(label string, master secret.Bytes) secret.Bytes {
	sum := labelhash.New(label).Fixed(master.Expose()).Sum()
	return secret.New(sum[:])
}

func (s slot) valid() bool {
	return derive(labelSealCheck, s.master).Equal(secret.Copy(s.record[checkAt:]))
}

// link masks or unmasks the master key of another record. That record's check authenticates it.
func (s slot) link(record, key []byte) []byte {
	pad := labelhash.New(labelSealLink).Fixed(s.master.Expose()).Fixed(record).Sum()
	subtle.XORBytes(pad[:], pad[:], key)
	return pad[:]
}

func costOf(record []byte) SealCost {
	return SealCost{binary.BigEndian.Uint32(record), binary.BigEndian.Uint32(record[4:]), record[8]}
}

func writeSeal(fsys disk.FS, version byte, parts ...[]byte) error {
	b := append(append([]byte(sealMagic), version), slices.Concat(parts...)...)
	sum := sha256.Sum256(b)
	return fsys.WriteFileAtomic(sealFile, append(b, sum[:]...), 0o600)
}

var errSealDamaged = fmt.Errorf("%s: %w; restore it from a backup of this directory", sealFile, ErrDamaged)

// parseSeal returns the one record of seal.tae, or two records that are each followed by a link.
func parseSeal(b []byte) (entries [][]byte, err error) {
	end := len(b) - sha256.Size
	if end < 5 || string(b[:4]) != sealMagic || sha256.Sum256(b[:end]) != [32]byte(b[end:]) {
		return nil, errSealDamaged
	}
	switch version, body := b[4], b[5:end]; {
	case version == fileVersion && len(body) == recordSize:
		entries = [][]byte{body}
	case version == changingVersion && len(body) == 2*(recordSize+linkSize):
		entries = slices.Collect(slices.Chunk(body, recordSize+linkSize))
	default:
		return nil, fmt.Errorf("%s: version %d with %d bytes, which this program cannot read", sealFile, version, len(b))
	}
	// The file has a checksum and no signature, so anybody may have written the costs.
	if slices.ContainsFunc(entries, func(e []byte) bool { return !costOf(e).Reasonable() }) {
		return nil, fmt.Errorf("%s: %w: unreasonable cost", sealFile, ErrDamaged)
	}
	return entries, nil
}

// unlock returns the slot of a passphrase and, during a change, that of the other one.
func unlock(fsys disk.FS, passphrase secret.Bytes) (own, other slot, err error) {
	b, err := fsys.ReadFile(sealFile)
	if err != nil {
		return own, other, fmt.Errorf("%w; is this a node directory? `tae-node init` makes one", err)
	}
	entries, err := parseSeal(b)
	if err != nil {
		return own, other, err
	}
	for i, e := range entries {
		if own = (slot{e[:recordSize], Stretch(passphrase, e[saltAt:checkAt], costOf(e))}); !own.valid() {
			continue
		}
		if len(entries) == 2 {
			record := entries[1-i][:recordSize]
			if other = (slot{record, secret.New(own.link(record, e[recordSize:]))}); !other.valid() {
				return slot{}, slot{}, errSealDamaged
			}
		}
		return own, other, nil
	}
	return slot{}, slot{}, fmt.Errorf("%s: %w", sealFile, ErrPassphrase)
}
