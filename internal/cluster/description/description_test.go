package description

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/tae/tae/protocol"
)

func example() (old *protocol.Certificate, active *protocol.Terms) {
	active = &protocol.Terms{Keyset: protocol.KeysetID{1}, Name: "k", Suite: protocol.SuiteTAE1, N: 2, T: 2, Modes: protocol.ModesOf(protocol.ModeSealed),
		Limits: protocol.Limits{MaxBatch: 1024, ObjectsLog2: 36}, Version: 2, Epoch: 7, Attempt: 3}
	for i := range byte(2) {
		active.Members = append(active.Members, [32]byte(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{i}, 32))[32:]))
	}
	return &protocol.Certificate{Terms: protocol.Terms{Version: 1, Epoch: 4, Attempt: 1}, Checks: [][32]byte{{0xa}, {0xb}}}, active
}

// The vector is assembled from the specification, field by field.
func TestVector(t *testing.T) {
	old, active := example()
	want := "5441455501" + "01" + strings.Repeat("00", 15) + "016b" + "0102020100" + "0400" + "24" + "00000002" + "0004" + "0001" + "00000000" +
		"3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29" + "8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c" +
		"0a" + strings.Repeat("00", 31) + "0b" + strings.Repeat("00", 31)
	encoded := Encode(Of(old, active))
	if got := hex.EncodeToString(encoded); got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
	if d, err := Parse(encoded, active, 4); err != nil || !Is(d) {
		t.Fatalf("got %v and %v, want the description", d, err)
	}
	other := *active
	other.Version++
	for name, err := range map[string]error{
		"another epoch":  second(Parse(encoded, active, 3)),
		"other terms":    second(Parse(encoded, &other, 4)),
		"the active one": second(Parse(Encode(Of(&protocol.Certificate{Terms: *active, Checks: old.Checks}, active)), active, 7)),
		"truncated":      second(Parse(encoded[:len(encoded)-1], active, 4)),
	} {
		if err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func second(_ *protocol.Certificate, err error) error { return err }

func FuzzDescription(f *testing.F) {
	old, active := example()
	f.Add(Encode(Of(old, active)))
	f.Fuzz(func(t *testing.T, b []byte) {
		d, err := Parse(b, active, 4)
		if err == nil && (!Is(d) || !bytes.Equal(Encode(d), b) || d.Version != active.Version) {
			t.Fatalf("accepted %x", b)
		}
	})
}
