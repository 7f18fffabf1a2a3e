package ledger

import "github.com/tae/tae/protocol"

// Grant allows count more decryptions of an object at this node, from now on. It also covers
// whatever the counts are above the limits, since up to 0.15.0 a faulty member could make those
// a billion.
func (l *Ledger) Grant(terms *protocol.Terms, first protocol.Identity, count uint32) error {
	all, each := protocol.DecryptionLimits(terms.N, terms.T)
	o := counted{terms.Keyset, first}

	l.mu.Lock()
	defer l.mu.Unlock()
	total := int(count)
	if t := l.objects[o]; t != nil {
		total += t.excess(all, each, l.OtherKeys)
	}
	return l.add(grantEntries(o, total))
}

// excess returns how far the counts are above the object's limit or a client's, whichever is more.
// otherKeys may be nil.
func (t *tally) excess(all, each int, otherKeys func(protocol.ClientKey) []protocol.ClientKey) int {
	over := t.all() - all
	for client, count := range t.clients {
		used := int(count)
		if otherKeys != nil {
			for _, key := range otherKeys(client) {
				used += int(t.clients[key])
			}
		}
		over = max(over, used-each)
	}
	return max(0, over-t.granted)
}

// grantEntries returns the records that allow so many decryptions.
func grantEntries(o counted, total int) (list []entry) {
	for ; total > 0; total -= ledgerMost {
		list = append(list, entry{kind: ledgerGrant, object: o, count: uint32(min(total, ledgerMost))})
	}
	return list
}
