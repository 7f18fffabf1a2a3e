package format

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/tae/tae/protocol"
)

func TestTableOrigin(t *testing.T) {
	for version, epoch := range map[byte]uint16{1: 7, 2: 7, 3: 0} {
		head := fmt.Appendf(nil, "\x00\x20TAEH%c0123456789abcdef\x00\x07", version)
		if Identify(head) != Table || TableOrigin(head).Epoch != epoch {
			t.Errorf("version %d: kind %d, %+v", version, Identify(head), TableOrigin(head))
		}
	}
}

func FuzzFormat(f *testing.F) {
	for _, c := range containers {
		f.Add(append(make([]byte, c.offset), c.magic...))
	}
	f.Add(FrameVolume(1, 0, []byte(protocol.Magic+"......0123456789abcdef\x00\x07")))
	slots := make([]byte, 2*VolumeSlot)
	f.Fuzz(func(t *testing.T, data []byte) {
		Identify(data)
		Compression(data)
		TableOrigin(data)
		if version, body, ok := UnframeVolume(data); ok && IsVolumeCopy(data, 0) && !bytes.HasPrefix(data, FrameVolume(version, 0, body)) {
			t.Error("the frame does not round-trip")
		}
		copy(slots, FrameVolume(1, 0, data))
		copy(slots[VolumeSlot:], FrameVolume(1, 1, data))
		if o := VolumeOrigin(slots); o.Epoch != 0 && !bytes.Contains(data, binary.BigEndian.AppendUint16(o.Keyset[:], o.Epoch)) {
			t.Errorf("origin %+v is not in the header", o)
		}
	})
}
