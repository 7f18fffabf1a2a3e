package ledger

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// A member that has lost its keys has also lost its counts of decryptions, and one that
// was restored from a backup has old counts. Such a member takes over the counts that t
// others vouch for (see Reports), so that a loss or a restore allows few more decryptions.

// ledgerPage bounds the number of entries in one answer.
const ledgerPage = 32 << 10

// pageOf returns the next entries of a keyset after the given place, in order.
func (l *Ledger) pageOf(keyset protocol.KeysetID, after []byte) (page []entry) {
	l.mu.Lock()
	all := l.entries()
	l.mu.Unlock() // the sorting below must not hold up decryptions
	for _, e := range all {
		if e.kind == ledgerAtLeast && e.object.keyset == keyset && bytes.Compare(e.place(), after) > 0 {
			page = append(page, e)
		}
	}
	slices.SortFunc(page, func(a, b entry) int { return bytes.Compare(a.place(), b.place()) })
	return page[:min(len(page), ledgerPage)]
}

// place returns the sort key of an entry.
func (e *entry) place() []byte { return slices.Concat(e.object.first[:], e.client[:]) }

func countsRequest(keyset protocol.KeysetID, after []byte) []byte {
	return slices.Concat([]byte{peer.Version, byte(peer.OpCounts)}, keyset[:], after)
}

// AnswerCounts reports this node's counts to a member of the keyset.
func (l *Ledger) AnswerCounts(body []byte, isMember func(protocol.KeysetID) bool) []byte {
	if len(body) != 16 && len(body) != 16+64 {
		return peer.Refusal(protocol.CodeMalformed, "malformed request for counts")
	}
	keyset := protocol.KeysetID(body)
	if !isMember(keyset) {
		return peer.Refusal(protocol.CodeDenied, "not a member of the keyset")
	}
	if l.Err() != nil { // the asker would take partial counts for complete
		return peer.Refusal(protocol.CodeNotServing, "%s is missing or damaged on this node", ledgerFile)
	}
	var out []byte
	for _, e := range l.pageOf(keyset, body[16:]) {
		out = e.append(out)
	}
	return peer.OK(out)
}

// readCounts parses a page of counts. They must be in order, and all after the given
// place.
func readCounts(body []byte, keyset protocol.KeysetID, after []byte) (page []entry, err error) {
	if len(body)%ledgerEntry != 0 || len(body) > ledgerPage*ledgerEntry {
		return nil, peer.ErrMalformed
	}
	for ; len(body) > 0; body = body[ledgerEntry:] {
		e, ok := readEntry(body)
		if !ok || e.object.keyset != keyset || bytes.Compare(e.place(), after) <= 0 {
			return nil, peer.ErrMalformed
		}
		e.count = min(e.count, protocol.DecryptionBudget)
		page, after = append(page, e), e.place()
	}
	return page, nil
}

// FetchCounts takes over the counts that t other members of a keyset vouch for. If a member does
// not answer, or answers wrongly, it is reported in problems, and the others are still
// asked.
func (l *Ledger) FetchCounts(ctx context.Context, t peer.Transport, nodes peer.Roster, cert *protocol.Certificate, problems map[string]string) error {
	reports := l.NewReports(cert)
	defer reports.Close()
	for _, place := range nodes.Peers(&cert.Terms) {
		err := reports.Fetch(ctx, t, place)
		if errors.Is(err, errLedger) {
			return err
		}
		if err != nil {
			problems[nodes.Name(place)] = err.Error()
		}
	}
	return nil
}

// RecoverCounts rebuilds a lost ledger from the counts of the other members of these
// keysets. It needs the t reports that can vouch for a count, but at most n-t+1. To wait for more
// would let a faulty member block it, and gain nothing: that member may as well report zeros.
func (l *Ledger) RecoverCounts(ctx context.Context, t peer.Transport, nodes peer.Roster, certs []*protocol.Certificate, problems map[string]string) error {
	if !errors.Is(l.Err(), errCountsLost) {
		return nil
	}
	for _, cert := range certs {
		failed := map[string]string{}
		if err := l.FetchCounts(ctx, t, nodes, cert, failed); err != nil {
			return err
		}
		maps.Copy(problems, failed)
		if have, need := len(nodes.Peers(&cert.Terms))-len(failed), min(cert.T, cert.N-cert.T+1); have < need {
			return fmt.Errorf("%d of the %d members needed reported their decryption counts of keyset %s; to accept incomplete counts, stop the node, remove %s and %s, start it and repair again",
				have, need, cert.Name, ledgerFile, ledgerMark)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rewrite()
}
