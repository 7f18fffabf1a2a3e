package armor

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strings"
	"testing"
)

func TestFilterFindsEveryMarker(t *testing.T) {
	for _, m := range allMarkers {
		if !slices.ContainsFunc(markersIn(m.bytes), func(found marker) bool { return bytes.Equal(found.bytes, m.bytes) }) {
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
