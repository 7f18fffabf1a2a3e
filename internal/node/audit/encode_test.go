package audit

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand"
	"reflect"
	"testing"
	"testing/quick"
)

// The lines are filled by reflection, so a field that appendJSON lacks fails the test.
func TestLineEncodingEqualsMarshal(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	for range 200 {
		value, _ := quick.Value(reflect.TypeFor[Line](), random)
		for i := range value.NumField() {
			if random.Intn(2) == 0 {
				value.Field(i).SetZero()
			}
		}
		line := value.Interface().(Line)
		line.BinaryObjects, line.BinaryRotatedTo = nil, nil
		want, _ := json.Marshal(line)
		if got := line.appendJSON(nil); !bytes.Equal(got, want) {
			t.Fatalf("got  %s\nwant %s", got, want)
		}
	}
}

func TestBinaryIDsAreWrittenInHexadecimal(t *testing.T) {
	got := (&Line{BinaryObjects: []byte("0123456789:;<=>?"), BinaryRotatedTo: []byte("jjjjjjjj")}).appendJSON(nil)
	want, _ := json.Marshal(Line{Objects: []string{"3031323334353637", "38393a3b3c3d3e3f"}, RotatedTo: []string{"6a6a6a6a6a6a6a6a"}})
	if !bytes.Equal(got, want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestAppendAllocations(t *testing.T) {
	if testing.Short() {
		t.Skip("the race detector allocates")
	}
	log, err := Open(t.TempDir(), "n1", 0)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	line := Line{Kind: "request", Op: "decrypt", Client: "app", Request: "00", BinaryObjects: make([]byte, 128*IDSize)}
	got := testing.AllocsPerRun(200, func() {
		if err := log.Append(line, false); err != nil {
			t.Fatal(err)
		}
	})
	const most = 4 // the time, the hash, and two to check the file
	if got > most {
		t.Errorf("%v allocations per line, want at most %d", got, most)
	}
}

func TestHexDigitsOfEveryByte(t *testing.T) {
	for shift := 0; shift < 32; shift += 8 {
		for b := range uint32(256) {
			v := 0x9af09af0 ^ b<<shift
			if got := binary.BigEndian.AppendUint64(nil, hexDigits(v)); string(got) != fmt.Sprintf("%08x", v) {
				t.Fatalf("%08x is written as %q", v, got)
			}
		}
	}
}
