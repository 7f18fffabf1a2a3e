package peer

import (
	"bytes"
	"testing"

	"github.com/tae/tae/internal/node/admin"
)

func FuzzDependence(f *testing.F) {
	f.Add(Dependence{admin.Swap{Old: [32]byte{1}, New: [32]byte{2}, Proposer: [32]byte{3}}, 40}.Answer()[2:])
	f.Fuzz(func(t *testing.T, body []byte) {
		d, err := readDependence(body)
		if (err == nil) != (len(body) == 100) || err == nil && !bytes.Equal(d.Answer(), OK(body)) {
			t.Fatalf("%x: %v, %v", body, d, err)
		}
	})
}
