package volume

import (
	"context"
	"errors"
	"fmt"

	"github.com/tae/tae/client"
)

// RekeyOptions are the options of Rekey.
type RekeyOptions struct {
	// Author and Warn are as in Options. Author must accept both keys of an interrupted rekey.
	Author func(publicKey [32]byte) bool
	Warn   func(error)
	// NoVerify and Progress are as in CreateOptions.
	NoVerify bool
	Progress func(done, total int64)
}

// Rekey re-encrypts a volume in place under a new key, whose author is this client. It needs
// the rights to decrypt and to encrypt, and has the errors of Open and Create. It returns
// ErrBeyondEnd if it finds content that a header from before a Resize hides.
//
// After an error, a cancellation or a crash, call Rekey again: it resumes where it stopped.
// Until it has finished, Open returns ErrRekeying. Do not resume a copy that was made while
// Rekey ran, unless it is an atomic snapshot: it is partly noise, and nothing can detect that.
func Rekey(ctx context.Context, k *client.Keyset, path string, o RekeyOptions) error {
	f, err := openFile(path, exclusive)
	if err == nil {
		err = errors.Join(rekey(ctx, quorum{k, o.NoVerify}, f, o), f.Close())
	}
	return withPath("rekey", path, err)
}

func rekey(ctx context.Context, w keyWrapper, s storage, o RekeyOptions) error {
	c, err := load(s)
	if err != nil {
		return err
	}
	oldKey, err := c.unlock(ctx, w, 0, o.Author)
	if err != nil {
		return err
	}
	from := newSectorCipher(c.header, oldKey)
	defer from.wipe()
	var newKey volumeKey
	var wrapped []byte
	if c.rekeying() {
		newKey, err = c.unlock(ctx, w, 1, o.Author)
	} else if err = (&tail{c.header, s, from}).checkNothingHidden(ctx); err == nil {
		newKey, wrapped, err = w.generate(ctx, c.aad())
	}
	if err != nil {
		return err
	}
	r := &rekeyRun{c, s, from, newSectorCipher(c.header, newKey), newJournal(s, c.header, newKey)}
	defer r.to.wipe()
	if err := c.repair(s, o.Warn); err != nil {
		return err
	}
	if c.rekeying() {
		err = r.recoverZone()
	} else {
		err = r.begin(wrapped)
	}
	if err == nil {
		err = r.run(ctx, o.Progress)
	}
	if err != nil {
		return fmt.Errorf("%w; rekey again to finish", err)
	}
	return nil
}

type rekeyRun struct {
	header   *copies
	storage  storage
	from, to *sectorCipher
	journal  *journal
}

func (r *rekeyRun) begin(wrapped []byte) error {
	// This allocates the journal, so a full disk shows while the volume is still usable.
	if err := r.journal.erase(); err != nil {
		return err
	}
	r.header.keys = append(r.header.keys, keySlot{wrapped: wrapped})
	return r.advance(0)
}

// recoverZone redoes a zone that may be partly overwritten. Without a valid journal,
// overwriting had not begun.
func (r *rekeyRun) recoverZone() error {
	position := r.header.Rekeyed
	if valid, err := r.journal.load(position, r.zoneLength(position)); !valid {
		return err
	}
	return r.overwrite(position)
}

func (r *rekeyRun) run(ctx context.Context, progress func(done, total int64)) error {
	total := r.header.dataSize()
	for position := r.skipHoles(r.header.Rekeyed); position < total; {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := r.rekeyZone(position); err != nil {
			return err
		}
		if position = r.skipHoles(position + r.zoneLength(position)); progress != nil {
			progress(position, total)
		}
	}
	if err := r.journal.erase(); err != nil {
		return err
	}
	r.header.keys, r.header.Rekeyed = r.header.keys[1:], 0
	r.header.authenticate(r.to.key)
	return r.header.commit(r.storage)
}

func (r *rekeyRun) zoneLength(position int64) int64 {
	return min(int64(r.header.ZoneSize), r.header.dataSize()-position)
}

// skipHoles returns the first zone from position on that may hold data.
func (r *rekeyRun) skipHoles(position int64) int64 {
	if !r.header.sparse() {
		return position
	}
	next := r.storage.nextData(Overhead+position) - Overhead
	if total := r.header.dataSize(); next >= total {
		return total
	}
	return next - next%int64(r.header.ZoneSize)
}

func (r *rekeyRun) rekeyZone(position int64) error {
	length := r.zoneLength(position)
	zone := r.journal.zone(length)
	if err := readFull(r.storage, zone, Overhead+position); err != nil || r.from.isHole(zone) {
		return err
	}
	if r.header.Rekeyed != position { // after holes: recovery looks only at the header's zone
		if err := r.advance(position); err != nil {
			return err
		}
	}
	if err := r.journal.save(position, length); err != nil {
		return err
	}
	return r.overwrite(position)
}

// overwrite re-encrypts the zone that is in the journal.
func (r *rekeyRun) overwrite(position int64) error {
	length := r.zoneLength(position)
	for offset, run := range r.from.runs(r.journal.zone(length), position) {
		if err := r.from.decrypt(run, offset); err != nil {
			return err
		}
		if err := r.to.write(r.storage, run, run, offset); err != nil {
			return err
		}
	}
	if err := r.storage.Sync(); err != nil {
		return err
	}
	return r.advance(position + length)
}

func (r *rekeyRun) advance(position int64) error {
	r.header.Rekeyed = position
	r.header.authenticate(r.from.key, r.to.key)
	return r.header.commit(r.storage)
}
