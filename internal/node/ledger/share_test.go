package ledger

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/testing/must"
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

// membersOf returns a certificate with n members, and the roster of the first.
func membersOf(n, threshold int) (*protocol.Certificate, peer.Roster) {
	cert := *ledgerCert
	cert.N, cert.T = n, threshold
	cluster := &config.Cluster{}
	for i := range byte(n) {
		cluster.Members = append(cluster.Members, config.Member{Index: int(i) + 1, Name: string('a' + rune(i)), Key: config.PublicKey{i + 1}})
		cert.Members = append(cert.Members, [32]byte{i + 1})
	}
	return &cert, peer.NewRoster(cluster, 1)
}

// reporting is a member with this count for object 7 and client 1.
func reporting(count uint32) func([]byte) []byte {
	return func([]byte) []byte {
		return pageAnswer([]entry{{ledgerAtLeast, counted{ledgerCert.Keyset, protocol.Identity{7}}, clientNumber(1), count}})
	}
}

// endless is a member that always has another page of this size. It counts its pages.
func endless(size int, pages *int) func([]byte) []byte {
	next := uint64(0)
	return func([]byte) []byte {
		*pages++
		page := make([]entry, size)
		for i := range page {
			next++
			page[i] = entry{ledgerAtLeast, counted{keyset: ledgerCert.Keyset}, clientNumber(9), 1}
			binary.BigEndian.PutUint64(page[i].object.first[:], next)
		}
		return pageAnswer(page)
	}
}

func refusing([]byte) []byte { return peer.Refusal(protocol.CodeNotServing, "no") }

// Faulty members report invalid counts, or counts without end. The node's repair still
// succeeds, it gets the counts of the others, and it stores nothing else.
func TestLyingCounts(t *testing.T) {
	cert, nodes := membersOf(6, 2)
	var fullPages, shortPages int
	m := members{
		2: func([]byte) []byte { return peer.OK(make([]byte, ledgerEntry)) },
		3: endless(ledgerPage, &fullPages),
		4: reporting(40),
		5: reporting(50),
	}
	lonely := entry{ledgerAtLeast, counted{cert.Keyset, protocol.Identity{8}}, clientNumber(1), 1}
	m[6] = func([]byte) []byte {
		shortPages++
		lonely.object.first[1]++
		return pageAnswer([]entry{lonely})
	}
	l := Open(disk.NewSim())
	l.held.reserve(3, ledgerReport-ledgerPage) // its reports of other keysets

	problems := map[string]string{}
	must.Succeed(t, l.FetchCounts(t.Context(), m, nodes, cert, problems))

	if len(problems) != 2 || problems["b"] == "" || !strings.Contains(problems["c"], "more than") {
		t.Errorf("got the problems %v, want those of b and c", problems)
	}
	if fullPages != 2 || shortPages != 1 {
		t.Errorf("asked for %d full pages and %d short ones, want 2 and 1", fullPages, shortPages)
	}
	if got := l.entries(); len(got) != 1 || got[0].count != 40 {
		t.Errorf("stored %d counts, want only 40", len(got))
	}
	if got := l.held.byPlace[3]; got != ledgerReport-ledgerPage {
		t.Errorf("still holds %d counts of this keyset", got-ledgerReport+ledgerPage)
	}
}

func TestCountsOfSeveralPages(t *testing.T) {
	for _, size := range []int{ledgerPage, ledgerPage + 1} {
		cert, nodes := membersOf(3, 2)
		theirs := Open(disk.NewSim())
		page, err := readCounts(endless(ledgerPage, new(int))(nil)[2:], cert.Keyset, nil)
		must.Succeed(t, err)
		must.Succeed(t, theirs.merge(page))
		if size > ledgerPage {
			spendOne(t, theirs, 1, 7)
		}
		answer := func(req []byte) []byte {
			return theirs.AnswerCounts(req[2:], func(protocol.KeysetID) bool { return true })
		}

		l := Open(disk.NewSim())
		must.Succeed(t, l.FetchCounts(t.Context(), members{2: answer, 3: answer}, nodes, cert, map[string]string{}))
		if got := len(l.entries()); got != size {
			t.Errorf("got %d counts, want %d", got, size)
		}
	}
}

// A faulty member that withholds its report does not keep a node from rebuilding its ledger.
func TestRecoverCountsNeedsThreshold(t *testing.T) {
	for name, test := range map[string]struct {
		third    func([]byte) []byte
		recovers bool
	}{"two reports": {reporting(30), true}, "one report": {refusing, false}} {
		cert, nodes := membersOf(4, 2)
		d := disk.NewSim()
		must.Succeed(t, d.WriteFileAtomic(ledgerMark, nil, 0o600))
		m := members{2: refusing, 3: test.third, 4: reporting(40)}

		err := Open(d).RecoverCounts(t.Context(), m, nodes, []*protocol.Certificate{cert}, map[string]string{})
		if (err == nil) != test.recovers || (Open(d).Err() == nil) != test.recovers {
			t.Errorf("%s: got %v", name, err)
		}
		if got := Open(d).entries(); test.recovers && (len(got) != 1 || got[0].count != 30) {
			t.Errorf("%s: got %v, want the count 30", name, got)
		}
	}
}
