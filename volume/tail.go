package volume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
)

// growthChunk is how much is read or written at once. Chunks are aligned, so none spans two extents.
const growthChunk = 1 << 20

// A tail is the storage beyond the end that a header gives. Offsets are those of the plaintext.
type tail struct {
	header  *header
	storage storage
	cipher  *sectorCipher
}

func (t *tail) sector() int64 { return int64(t.header.SectorSize) }

// storedEnd is the end of the last sector of which the storage has any part.
func (t *tail) storedEnd() int64 { return roundUp(t.storage.size()-Overhead, t.sector()) }

// eachSector calls f for the stored sectors from the volume's end up to end.
func (t *tail) eachSector(ctx context.Context, end int64, skipHoles bool, f func(offset int64, stored, encryptedZeros []byte) error) error {
	stored, encryptedZeros := make([]byte, growthChunk), make([]byte, growthChunk)
	for offset := t.header.dataSize(); ; {
		if skipHoles {
			next := t.storage.nextData(Overhead+offset) - Overhead
			offset = next - next%t.sector()
		}
		if offset >= end {
			return nil
		}
		n := min(end-offset, growthChunk-offset%growthChunk)
		read, err := t.storage.ReadAt(stored[:n], Overhead+offset)
		if err != nil && err != io.EOF { // a file may end within a sector
			return err
		}
		clear(stored[read:n])
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := t.encryptZeros(encryptedZeros[:n], offset); err != nil {
			return err
		}
		for i := int64(0); i < n; i += t.sector() {
			if err := f(offset+i, stored[i:i+t.sector()], encryptedZeros[i:i+t.sector()]); err != nil {
				return err
			}
		}
		offset += n
	}
}

func (t *tail) encryptZeros(b []byte, offset int64) error {
	clear(b)
	return t.cipher.encrypt(b, b, offset)
}

var errNotCiphertext = errors.New("the sector is not ciphertext")

// checkNothingHidden fails if the tail has content under the volume's key, as it does after a header
// from before a resize was restored. What a device holds from another use is no reason to fail, and
// decrypts to noise, so a block of zeros in any plaintext tells the two apart.
func (t *tail) checkNothingHidden(ctx context.Context) error {
	var underKey, hasContent bool
	err := t.eachSector(ctx, t.storedEnd(), t.header.sparse(), func(offset int64, sector, _ []byte) error {
		if t.cipher.isHole(sector) {
			return nil
		}
		if hasZeroBlock(sector) { // the volume never reached this far, so a large device need not be read
			return errNotCiphertext
		}
		defer clear(sector)
		if err := t.cipher.decrypt(sector, offset); err != nil {
			return err
		}
		underKey = underKey || hasZeroBlock(sector)
		hasContent = hasContent || !isZero(sector)
		if underKey && hasContent {
			return fmt.Errorf("%w, which a new key would make unreadable: the header gives %d bytes, but the volume has been larger, "+
				"and its storage has room for %d; first resize it to the former size, with --beyond-end keep (BeyondEndKeep)",
				ErrBeyondEnd, t.header.Size, t.storage.size()-Overhead)
		}
		return nil
	})
	if err == errNotCiphertext {
		return nil
	}
	return err
}

// hasZeroBlock reports whether b has 16 aligned zeros, which noise never does.
func hasZeroBlock(b []byte) bool {
	for block := range slices.Chunk(b, 16) {
		if isZero(block) {
			return true
		}
	}
	return false
}
