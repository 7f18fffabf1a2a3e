package volume

import (
	"fmt"
	"io"
	"io/fs"
	"sync"
)

// A stripe is the most that is read or written at once. Stripes are aligned, so none spans two extents.
const stripeSize = 128 << 10

var buffers = sync.Pool{New: func() any { return new([stripeSize]byte) }}

// lockSectors locks the sectors that a range touches. Without that, a read that meets a write
// could decrypt half of each, and two writes to parts of one sector could undo each other.
func (v *Volume) lockSectors(offset, length int64, writes bool) ticket {
	sector := int64(v.SectorSize())
	return v.ranges.lock(claim{start: offset - offset%sector, end: roundUp(offset+length, sector), writes: writes})
}

// ReadAt implements io.ReaderAt, for any offset and length.
func (v *Volume) ReadAt(p []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, v.rangeError(offset, int64(len(p)))
	}
	n, err := v.eachPiece(p[:min(int64(len(p)), max(v.size-offset, 0))], offset, v.readPiece)
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

// WriteAt implements io.WriterAt, for any offset and length. An open volume does not grow: a write
// past its end changes nothing and returns ErrRange. Call Sync to make writes durable.
func (v *Volume) WriteAt(p []byte, offset int64) (int, error) {
	if err := v.checkWrite(offset, int64(len(p))); err != nil {
		return 0, err
	}
	return v.eachPiece(p, offset, v.writePiece)
}

// Zero makes length bytes read as zeros, with the errors of WriteAt. A sparse volume
// releases their space; write zeros with WriteAt to keep it.
func (v *Volume) Zero(offset, length int64) error {
	if err := v.checkWrite(offset, length); err != nil {
		return err
	}
	start, end := v.releasable(offset, length)
	if start >= end {
		return writeZeros(v, offset, length)
	}
	// Release first: on a full disk, the partial sectors may need that space.
	if err := v.release(start, end); err != nil {
		return err
	}
	if err := writeZeros(v, offset, start-offset); err != nil {
		return err
	}
	return writeZeros(v, end, offset+length-end)
}

// Trim releases the whole sectors of a sparse volume within length bytes, which then read
// as zeros. Other volumes are left unchanged. The errors are those of WriteAt.
func (v *Volume) Trim(offset, length int64) error {
	if err := v.checkWrite(offset, length); err != nil {
		return err
	}
	return v.release(v.releasable(offset, length))
}

func (v *Volume) releasable(offset, length int64) (start, end int64) {
	if !v.cipher.sparse {
		return 0, 0
	}
	sector := int64(v.SectorSize())
	return roundUp(offset, sector), (offset + length) / sector * sector
}

func (v *Volume) release(start, end int64) error {
	if start >= end {
		return nil
	}
	v.inUse.RLock()
	defer v.inUse.RUnlock()
	if v.closed {
		return fs.ErrClosed
	}

	held := v.lockSectors(start, end-start, true)
	defer v.ranges.unlock(held)
	return v.storage.punch(Overhead+start, end-start)
}

func (v *Volume) checkWrite(offset, length int64) error {
	if v.readOnly {
		return ErrReadOnly
	}
	if offset < 0 || length < 0 || length > v.size-offset {
		return v.rangeError(offset, length)
	}
	return nil
}

func (v *Volume) rangeError(offset, length int64) error {
	return fmt.Errorf("%w: %d bytes at offset %d of %d", ErrRange, length, offset, v.size)
}

// eachPiece cuts p into parts of one sector, and runs of whole sectors within one stripe.
func (v *Volume) eachPiece(p []byte, offset int64, f func(piece []byte, offset int64) error) (done int, err error) {
	v.inUse.RLock()
	defer v.inUse.RUnlock()
	if v.closed {
		return 0, fs.ErrClosed
	}
	for sector := v.SectorSize(); done < len(p); {
		at := offset + int64(done)
		inStripe := int(at % stripeSize)
		n := min(len(p)-done, sector-inStripe%sector)
		if n == sector {
			n = min(len(p)-done, stripeSize-inStripe) / sector * sector
		}
		if err := f(p[done:done+n], at); err != nil {
			return done, err
		}
		done += n
	}
	return done, nil
}

func (v *Volume) readPiece(p []byte, offset int64) error {
	held := v.lockSectors(offset, int64(len(p)), false)
	defer v.ranges.unlock(held)
	if len(p) >= v.SectorSize() {
		return v.readSectors(p, offset)
	}
	return v.withSector(offset, func(sector []byte, start int64) error {
		copy(p, sector[offset-start:])
		return nil
	})
}

func (v *Volume) writePiece(p []byte, offset int64) error {
	held := v.lockSectors(offset, int64(len(p)), true)
	defer v.ranges.unlock(held)
	if len(p) >= v.SectorSize() {
		buf := buffers.Get().(*[stripeSize]byte)
		defer buffers.Put(buf)
		return v.cipher.write(v.storage, buf[:len(p)], p, offset)
	}
	return v.withSector(offset, func(sector []byte, start int64) error {
		copy(sector[offset-start:], p)
		return v.cipher.write(v.storage, sector, sector, start)
	})
}

// withSector calls f with the plaintext of the sector that contains offset.
func (v *Volume) withSector(offset int64, f func(sector []byte, start int64) error) error {
	buf := buffers.Get().(*[stripeSize]byte)
	defer buffers.Put(buf)
	sector, start := buf[:v.SectorSize()], offset-offset%int64(v.SectorSize())
	defer clear(sector)
	if err := v.readSectors(sector, start); err != nil {
		return err
	}
	return f(sector, start)
}

func (v *Volume) readSectors(p []byte, offset int64) error {
	if err := readFull(v.storage, p, Overhead+offset); err != nil {
		return err
	}
	return v.cipher.decrypt(p, offset)
}

// write encrypts plain into buf, which may be the same slice, and stores it.
func (c *sectorCipher) write(w io.WriterAt, buf, plain []byte, offset int64) error {
	if err := c.encrypt(buf, plain, offset); err != nil {
		return err
	}
	_, err := w.WriteAt(buf, Overhead+offset)
	return err
}
