package ledger

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// members answer a node's questions for counts, by place.
type members map[int]func(req []byte) []byte

func (m members) Call(_ context.Context, to int, req []byte) ([]byte, error) { return m[to](req), nil }

func pageAnswer(page []entry) []byte {
	var b []byte
	for i := range page {
		b = page[i].append(b)
	}
	return peer.OK(b)
}

// A lying member reports invalid counts, or counts without end. The node's repair still
// succeeds, it gets the counts of the others, and its disk does not fill up.
func TestLyingCounts(t *testing.T) {
	cert := *ledgerCert
	cluster := &config.Cluster{}
	for i := range byte(4) {
		cluster.Members = append(cluster.Members, config.Member{Name: string('a' + rune(i)), Key: config.PublicKey{i + 1}})
		cert.Members = append(cert.Members, [32]byte{i + 1})
	}
	endless := uint64(0)
	honest := entry{ledgerAtLeast, counted{cert.Keyset, protocol.Identity{7}}, clientNumber(1), 40}
	l, nodes := Open(disk.NewSim()), peer.NewRoster(cluster, 1)
	m := members{
		2: func([]byte) []byte { return peer.OK(make([]byte, ledgerEntry)) },
		3: func([]byte) []byte {
			page := make([]entry, ledgerPage)
			for i := range page {
				endless++
				page[i] = entry{ledgerAtLeast, counted{keyset: cert.Keyset}, clientNumber(9), 1}
				binary.BigEndian.PutUint64(page[i].object.first[:], endless)
			}
			return pageAnswer(page)
		},
		4: func(req []byte) []byte {
			if len(req) > 2+16 {
				return peer.OK(nil)
			}
			return pageAnswer([]entry{honest})
		},
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	l.stored(cert.Keyset, 3, ledgerReport-ledgerPage) // it has lied before
	problems := map[string]string{}
	for range 3 {
		if err := l.FetchCounts(ctx, m, nodes, &cert, problems); err != nil {
			t.Fatal(err)
		}
	}
	if problems["b"] == "" || !strings.Contains(problems["c"], "more than") || problems["d"] != "" {
		t.Errorf("%v", problems)
	}
	if count := len(l.entries()); count > 2*ledgerPage+1 {
		t.Errorf("stored %d counts of one member after those before", count)
	}
	_, each := protocol.DecryptionLimits(3, 2)
	if left := spendOne(t, l, 1, 7); left != each-41 {
		t.Errorf("%d left, want the honest member's count", left)
	}
}
