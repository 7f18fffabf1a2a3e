package backupdir

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

const confirmRemedy = "run `tae-node backup verify` on a copy of the directory, then `tae-node backup confirm CODE`"

// Archive writes the file of a complete attempt again, lists it as archived, and only then
// calls erase. An unattended erasure also requires a confirmed backup key.
func (w *Writer) Archive(id keygen.ID, unattended bool, erase func() error) error {
	defer w.Wake()
	erasing := false
	err := w.inTurnThen(func() error {
		if unattended && !w.state.Confirmed {
			return errors.New("nobody has confirmed the backup key; " + confirmRemedy)
		}
		if err := w.survey(false); err != nil {
			return err
		}
		if err := w.syncNodeFile(false); err != nil { // which the present recipients need for a restore
			return err
		}
		return w.sync(id.Keyset, &id)
	}, func() error {
		erasing = true
		return erase()
	})
	if err != nil && !erasing {
		return fmt.Errorf("%s cannot archive epoch %d in %s: %w; --without-backup destroys it regardless", w.cfg.Name, id.Epoch, w.cfg.Settings.Dir, err)
	}
	return err
}

// Confirm records that an operator has decrypted the node file, which has this code. The full
// code also vouches for the listed files that were written for other or unknown recipients.
func (w *Writer) Confirm(code string) error {
	given := []byte(strings.ToLower(strings.TrimSpace(code)))
	return w.inTurn(func() error {
		s, opened := w.state, ""
		if subtle.ConstantTimeCompare(given, []byte(s.fullCode())) == 1 {
			opened = s.Code
		} else if subtle.ConstantTimeCompare(given, []byte(s.Code)) != 1 {
			return &admin.Error{Kind: admin.ErrUsage, Text: "that is not the code of this node's present recipients; run `tae-node backup verify` on a fresh copy of " + w.cfg.Settings.Dir}
		}
		for keyset, r := range w.records {
			r = r.clone()
			for i, f := range r.Files {
				listed := f.State == admin.FileArchived || f.State == admin.FileLive // a restored node may archive that as it is
				if listed && f.Recipients != w.to.id {
					r.Files[i].Opened = opened
				}
			}
			if err := w.saveRecord(keyset, r); err != nil {
				return err
			}
		}
		s.Confirmed = true
		return w.saveState(s)
	})
}

// Reset accepts the directory as it is, even if it is empty, and forgets the files that are
// gone. It must then be confirmed again.
func (w *Writer) Reset(ctx context.Context) error {
	err := w.inTurn(func() error {
		s := w.unconfirmed(w.state)
		s.Used, w.nodeFile.sum = false, ""
		if err := w.saveState(s); err != nil {
			return err
		}
		if err := w.survey(true); err != nil {
			return err
		}
		for keyset, r := range w.records { // the next survey adopts those that still exist
			r = r.clone()
			r.Files = slices.DeleteFunc(r.Files, func(f file) bool { return f.Damaged && f.State != admin.FilePurged })
			if err := w.saveRecord(keyset, r); err != nil {
				return err
			}
		}
		w.listed = time.Time{}
		return nil
	})
	if err != nil {
		return err
	}
	return w.pass(ctx, false)
}

// Check reads every file, and brings the directory up to date. Status shows the result.
func (w *Writer) Check(ctx context.Context) { _ = w.pass(ctx, true) }

// Purge deletes the files of an archived epoch. Once it is recorded, the order is retried
// until it succeeds.
func (w *Writer) Purge(keyset protocol.KeysetID, epoch uint16) error {
	return w.inTurn(func() error {
		_ = w.sync(keyset, nil) // the epoch may just have been erased
		r := w.records[keyset].clone()
		if slices.ContainsFunc(r.Files, func(f file) bool { return f.Epoch == epoch && (f.State == admin.FileLive || r.Sequence == 0) }) {
			return &admin.Error{Kind: admin.ErrUsage, Text: fmt.Sprintf("epoch %d is not archived; run `tae-node keyset destroy` first, or see `tae-node doctor` if you have", epoch)}
		}
		r.purge(file{Epoch: epoch, State: admin.FileArchived}, w.now())
		if err := w.saveRecord(keyset, r); err != nil {
			return err
		}
		if err := w.sync(keyset, nil); err != nil {
			return fmt.Errorf("the node keeps trying to purge it: %w", err)
		}
		return w.syncManifest()
	})
}
