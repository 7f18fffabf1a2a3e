package ledger

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
)

// An allowance gives client 1 exactly so many more decryptions, whatever the counts are. At 2 of 3,
// the limits are 125 and 500.
func TestGrantCountsFromNow(t *testing.T) {
	const more = 5
	for name, test := range map[string]struct {
		counts  []uint32 // of clients 1, 2 and so on
		twoKeys bool     // clients 1 and 2 are one
		want    int
	}{
		"never read":                 {want: 125 + more},
		"below the limits":           {counts: []uint32{100}, want: 25 + more},
		"at the client's limit":      {counts: []uint32{125}, want: more},
		"at the object's limit":      {counts: []uint32{0, 125, 125, 125, 125}, want: more},
		"false count of the client":  {counts: []uint32{1000}, want: more},
		"false counts of two keys":   {counts: []uint32{1000, 1000}, twoKeys: true, want: more},
		"false counts of others":     {counts: []uint32{0, 1000, 1000}, want: more},
		"more than one record holds": {counts: slices.Repeat([]uint32{1000}, 3000), want: more},
	} {
		t.Run(name, func(t *testing.T) {
			d := disk.NewSim()
			open := func() *Ledger {
				l := Open(d)
				if test.twoKeys {
					l.OtherKeys = func(key protocol.ClientKey) []protocol.ClientKey {
						return []protocol.ClientKey{clientNumber(3 - key[0])}
					}
				}
				return l
			}
			var counts []entry
			for i, count := range test.counts {
				e := entry{object: counted{ledgerCert.Keyset, protocol.Identity{7}}, count: count}
				binary.LittleEndian.PutUint16(e.client[:], uint16(i+1))
				counts = append(counts, e)
			}
			must.Succeed(t, open().merge(counts))

			must.Succeed(t, open().Grant(&ledgerCert.Terms, protocol.Identity{7}, more))
			must.Succeed(t, open().rewrite())
			l := open()
			must.Succeed(t, l.merge(counts)) // the others report them again
			if got := readsLeft(t, l); got != test.want {
				t.Errorf("got %d decryptions, want %d", got, test.want)
			}

			must.Succeed(t, l.Grant(&ledgerCert.Terms, protocol.Identity{7}, more))
			if got := readsLeft(t, l); got != more {
				t.Errorf("got %d decryptions from a second allowance, want %d", got, more)
			}
		})
	}
}

// readsLeft uses up the decryptions of object 7 by client 1.
func readsLeft(t *testing.T, l *Ledger) (reads int) {
	for reads < protocol.DecryptionBudget && spendOne(t, l, 1, 7) >= 0 {
		reads++
	}
	return reads
}
