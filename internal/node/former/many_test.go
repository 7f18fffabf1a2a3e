package former

import (
	"crypto/ed25519"
	"runtime"
	"testing"

	"github.com/tae/tae/protocol"
)

// memberKeys are valid public keys, which parse demands.
var memberKeys = func() (keys [4][32]byte) {
	for i := range keys {
		seed := [ed25519.SeedSize]byte{byte(i)}
		keys[i] = [32]byte(ed25519.NewKeyFromSeed(seed[:])[ed25519.SeedSize:])
	}
	return keys
}()

// tenantTerms returns the terms of one of many keysets, in which each version replaces a member.
func tenantTerms(tenant int, version uint32) *protocol.Terms {
	return &protocol.Terms{Keyset: protocol.KeysetID{byte(tenant), byte(tenant >> 8)}, Suite: protocol.SuiteTAE1, N: 2, T: 1,
		Version: version, Epoch: 1, Members: [][32]byte{memberKeys[0], memberKeys[version]}}
}

func TestRecordOfManyKeysets(t *testing.T) {
	const tenants = 30
	var r Record
	for version := uint32(1); version <= 2; version++ {
		for i := range tenants {
			before, text := r, r.Text()
			r = r.With(tenantTerms(i, version), tenantTerms(i, version+1), nameOf)
			read, err := parse([]byte(r.Text()))
			if err != nil || before.Text() != text || len(r.Nodes()) != int(version) {
				t.Fatalf("change %d of keyset %d: %v; the former nodes are %v, and the record before is %s", version, i, err, r.Nodes(), before.Text())
			}
			for k := range tenants {
				if next, want := tenantTerms(k, version+1), k <= i; r.Reaches(next) != want || read.Reaches(next) != want {
					t.Fatalf("after change %d of keyset %d, the record is wrong about keyset %d: %s", version, i, k, r.Text())
				}
			}
		}
	}
}

func TestChangeDoesNotCopyTheRecord(t *testing.T) {
	const tenants = 2000
	var before, after runtime.MemStats
	var r Record
	runtime.ReadMemStats(&before)
	for i := range tenants {
		r = r.With(tenantTerms(i, 1), tenantTerms(i, 2), nameOf)
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / tenants; each > 10*tenants {
		t.Errorf("a change among %d keysets allocates %d bytes", tenants, each)
	}
}
