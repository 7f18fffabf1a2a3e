package armor

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strings"
	"testing"
)

func TestFilterFindsEveryMarker(t *testing.T) {
	// A marker that begins another would hide it.
	for _, m := range slices.Concat(allMarkers().groups...) {
		if found, at := allMarkers().index(append([]byte("~"), m.bytes...), 0); found == nil || at != 1 || !bytes.Equal(found.bytes, m.bytes) || found.form != m.form {
			t.Errorf("%q is missed", m.bytes)
		}
	}
	if MayHoldObject([]byte("an ordinary value in a vault")) {
		t.Error("prose passes the filter")
	}
}

func BenchmarkScanCell(b *testing.B) {
	cell := `{"key":"vault:v1:` + base64.StdEncoding.EncodeToString(sample(1, 100)) + `"}`
	for b.Loop() {
		if objects, err := Scan(strings.NewReader(cell)); err != nil || len(objects) != 1 {
			b.Fatal(objects, err)
		}
	}
}

func BenchmarkScanForeignBase64(b *testing.B) {
	doc := base64.StdEncoding.EncodeToString(sample(1, 4<<20)[100:])
	b.SetBytes(int64(len(doc)))
	for b.Loop() {
		if objects, err := Scan(strings.NewReader(doc)); err != nil || len(objects) != 0 {
			b.Fatal(objects, err)
		}
	}
}
