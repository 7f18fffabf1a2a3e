package retire

import (
	"errors"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/protocol"
)

// HoldOf returns why the destruction of an epoch is held, or "".
func (k *Keeper) HoldOf(keyset protocol.KeysetID, epoch uint16) string {
	if s := k.schedules.get(target{keyset, epoch}); s != nil {
		return s.Hold
	}
	return ""
}

// HoldWaits holds every wait of a keyset, as a read of its target does.
func (k *Keeper) HoldWaits(keyset protocol.KeysetID, name, why string) error {
	k.acting.Lock()
	defer k.acting.Unlock()
	for t, s := range k.schedules.all() {
		if t.keyset == keyset && s.Hold == "" {
			held := *s
			held.Hold = why
			k.schedules.set(t, &held)
			err := k.cfg.Audit("hold", name, int(t.epoch), why)
			k.cfg.Logger.Warn("destruction held", zap.String("keyset", name), zap.Uint16("epoch", t.epoch), zap.String("reason", why), zap.Error(err))
		}
	}
	return k.schedules.save()
}

// Disable disables keysets in the directory of a node that is not running.
func Disable(fsys disk.FS, keysets []protocol.KeysetID) error {
	d, err := openDisabled(fsys)
	for _, keyset := range keysets {
		err = errors.Join(err, d.set(keyset, true))
	}
	return err
}
