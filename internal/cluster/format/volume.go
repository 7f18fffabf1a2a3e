package format

import (
	"bytes"
	"encoding/binary"

	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/protocol"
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

// VolumeOrigin returns the oldest origin of the wrapped keys in a volume's two slots. It is
// unknown unless both copies are intact and all keys belong to one keyset.
func VolumeOrigin(slots []byte) (oldest Origin) {
	for index := range 2 {
		slot := slots[min(index*VolumeSlot, len(slots)):]
		version, body, ok := UnframeVolume(slot)
		if !ok || version != VolumeVersion || !IsVolumeCopy(slot, index) {
			return Origin{}
		}
		for _, key := range bytes.Split(body, []byte(protocol.Magic))[1:] {
			switch o := ObjectOrigin(append([]byte(protocol.Magic), key...)); {
			case o.Epoch == 0, oldest.Epoch != 0 && o.Keyset != oldest.Keyset:
				return Origin{}
			case oldest.Epoch == 0, o.Epoch < oldest.Epoch:
				oldest = o
			}
		}
	}
	return oldest
}
