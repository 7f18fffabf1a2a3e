package format

import (
	"bytes"
	"encoding/binary"

	"github.com/tae/tae/internal/labelhash"
)

// A volume begins with two slots, each with a copy of its header: magic, version, index of
// the copy, length of the body, body and checksum (docs/spec/volumes.md).
const (
	VolumeMagic   = "TAEVOL"
	VolumeVersion = 1
	VolumeSlot    = 1 << 20 // bytes

	// VolumeMarkSize is how many bytes IsVolumeCopy needs.
	VolumeMarkSize = len(VolumeMagic) + 2
	volumeBodyAt   = VolumeMarkSize + 4
)

// IsVolumeCopy reports whether a slot begins like the header copy with this index.
func IsVolumeCopy(slot []byte, index int) bool {
	return len(slot) >= VolumeMarkSize && hasAt(slot, 0, VolumeMagic) && int(slot[VolumeMarkSize-1]) == index
}

// FrameVolume returns a header copy with this body.
func FrameVolume(version uint8, index int, body []byte) []byte {
	b := append([]byte(VolumeMagic), version, uint8(index))
	b = append(binary.BigEndian.AppendUint32(b, uint32(len(body))), body...)
	return append(b, volumeChecksum(b)...)
}

// UnframeVolume returns the content of a header copy. ok is false if its checksum is wrong.
func UnframeVolume(slot []byte) (version uint8, body []byte, ok bool) {
	if len(slot) < volumeBodyAt {
		return 0, nil, false
	}
	end := int64(volumeBodyAt) + int64(binary.BigEndian.Uint32(slot[VolumeMarkSize:]))
	if end > int64(len(slot)) || !bytes.HasPrefix(slot[end:], volumeChecksum(slot[:end])) {
		return 0, nil, false
	}
	return slot[len(VolumeMagic)], slot[volumeBodyAt:end], true
}

func volumeChecksum(b []byte) []byte {
	sum := labelhash.New("tae/v1/volume/header").Fixed(b).Sum()
	return sum[:]
}
