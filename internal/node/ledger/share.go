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
// was restored from a backup has old counts. Such a member takes over the highest counts
// that the others report. Otherwise a loss or a restore would allow more decryptions.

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

// ledgerReport bounds the entries that are accepted from one member at a time, and those that
// are stored from it, however often it is asked. A lying member must not be able to fill the
// disk or to keep this node busy for ever.
const ledgerReport = 1 << 20

// reporter is a member that reports counts of a keyset.
type reporter struct {
	keyset protocol.KeysetID
	place  int
}

var (
	errLedger = errors.New("cannot store decryption counts")
	// ErrTooManyCounts reports a member that exceeds the limit on reported counts.
	ErrTooManyCounts = fmt.Errorf("it reported more than %d decryption counts; the rest were ignored", ledgerReport)
)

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

// FetchCounts takes over the counts of the other members of a keyset. If a member does
// not answer, or answers wrongly, it is reported in problems, and the others are still
// asked.
func (l *Ledger) FetchCounts(ctx context.Context, t peer.Transport, nodes peer.Roster, cert *protocol.Certificate, problems map[string]string) error {
	for _, place := range nodes.Peers(&cert.Terms) {
		err := l.FetchCountsOf(ctx, t, cert, place)
		if errors.Is(err, errLedger) {
			return err
		}
		if err != nil {
			problems[nodes.Name(place)] = err.Error()
		}
	}
	return nil
}

// FetchCountsOf takes over the counts of one member. It keeps counts that came before an
// error.
func (l *Ledger) FetchCountsOf(ctx context.Context, t peer.Transport, cert *protocol.Certificate, place int) error {
	var after []byte
	for taken := 0; ; {
		body, err := peer.Ask(ctx, t, place, countsRequest(cert.Keyset, after))
		if err != nil || len(body) == 0 {
			return err
		}
		page, err := readCounts(body, cert.Keyset, after)
		if err != nil {
			return err
		}
		if taken += len(page); taken > ledgerReport || l.stored(cert.Keyset, place, 0) > ledgerReport {
			return ErrTooManyCounts
		}
		after = page[len(page)-1].place()
		count, err := l.merge(page)
		l.stored(cert.Keyset, place, count)
		if err != nil {
			return fmt.Errorf("%w: %w", errLedger, err)
		}
	}
}

// RecoverCounts rebuilds a lost ledger from the counts of the other members of these
// keysets. Each decryption was counted by t members, so n-t+1 of them have seen all.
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
		if have, need := len(nodes.Peers(&cert.Terms))-len(failed), cert.N-cert.T+1; have < need {
			return fmt.Errorf("%d of the %d members needed reported their decryption counts of keyset %s; to accept incomplete counts, stop the node, remove %s and %s, start it and repair again",
				have, need, cert.Name, ledgerFile, ledgerMark)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rewrite()
}

// stored adds to the number of entries that were stored from a member, and returns it.
func (l *Ledger) stored(keyset protocol.KeysetID, place, more int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reported == nil {
		l.reported = map[reporter]int{}
	}
	l.reported[reporter{keyset, place}] += more
	return l.reported[reporter{keyset, place}]
}
