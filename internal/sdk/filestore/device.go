package filestore

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/internal/sdk/storemeta"
)

// isVolume reports whether a block device holds a volume. One that cannot be read draws only a
// warning: a copy of a system's root directory has many, and would otherwise never pass a check.
func (s *Run) isVolume(path string) bool {
	slots, err := readVolumeSlots(path)
	if format.IsVolumeCopy(slots, 0) || format.IsVolumeCopy(slots[format.VolumeSlot:], 1) {
		return true
	}
	if err != nil && s.warn != nil {
		s.warn(fmt.Errorf("skipped a block device that cannot be read: %w; if it holds a volume, let this user read and write it, "+
			"or the volume is lost with its epoch", err))
	}
	return false
}

// openDevice returns the header of the volume on a listed device, which shows its keyset and epoch
// as a file would. A device that was named, or whose header is damaged, is left to package volume.
func (s *Run) openDevice(name string) (_ io.ReadCloser, version string, _ error) {
	if s.Root == "" {
		return nil, "", storemeta.ErrVolume
	}
	slots, err := readVolumeSlots(s.Path(name))
	if err != nil || !format.IsVolumeCopy(slots, 0) {
		return nil, "", storemeta.ErrVolume
	}
	return io.NopCloser(bytes.NewReader(slots)), "device", nil
}

// readVolumeSlots returns both slots for a volume's header, also with an error. They have zeros
// where the device has ended or failed, since a bad block in one copy must not hide the other.
func readVolumeSlots(path string) ([]byte, error) {
	slots := make([]byte, 2*format.VolumeSlot)
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a drive must not wait for a medium
	if err != nil {
		return slots, err
	}
	defer f.Close()

	var failure error
	for _, offset := range []int64{0, format.VolumeSlot} {
		if _, err := f.ReadAt(slots[offset:][:format.VolumeSlot], offset); err != io.EOF {
			failure = cmp.Or(failure, err)
		}
	}
	return slots, failure
}
