package ledger

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"sync"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/protocol"
)

// The ledger counts decryptions of lattice objects (docs/spec.md section 11.7). Whoever
// can alter such an object and watch many decryptions of it succeed or fail learns its
// key. A count is durable before the answer leaves the node, so a crash cannot undo it.

const (
	ledgerFile = "decryptions.log"
	// ledgerMark is an empty file that says that the ledger exists. Without it a lost
	// ledger would look like one that has counted nothing yet.
	ledgerMark  = "decryptions.mark"
	ledgerMagic = "TAED\x01"
	ledgerEntry = 1 + 16 + 32 + 32 + 4 + 4

	ledgerCount   = 1 // the client has made count more decryptions
	ledgerGrant   = 2 // the operator allows count more decryptions, for all clients
	ledgerAtLeast = 3 // the client has made at least count decryptions, as other members report
)

// counted identifies an object in the ledger. A rotation changes neither field.
type counted struct {
	keyset protocol.KeysetID
	first  protocol.Identity
}

// tally has the counts of one object.
type tally struct {
	clients map[protocol.ClientKey]uint32
	granted int
}

// ledgerMost bounds a client's count and a record's, so that sums cannot overflow.
const ledgerMost = 1 << 20

func (t *tally) all() (sum int) {
	for _, n := range t.clients {
		sum += int(n)
	}
	return sum
}

// entry is one record of the ledger file.
type entry struct {
	kind   byte
	object counted
	client protocol.ClientKey
	count  uint32
}

func (e *entry) append(b []byte) []byte {
	at := len(b)
	b = append(append(append(append(b, e.kind), e.object.keyset[:]...), e.object.first[:]...), e.client[:]...)
	b = binary.BigEndian.AppendUint32(b, e.count)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[at:], crc32.MakeTable(crc32.Castagnoli)))
}

// readEntry parses a record of ledgerEntry bytes. ok is false if it is damaged.
func readEntry(b []byte) (e entry, ok bool) {
	e = entry{kind: b[0], object: counted{protocol.KeysetID(b[1:]), protocol.Identity(b[17:])}, client: protocol.ClientKey(b[49:]), count: binary.BigEndian.Uint32(b[81:])}
	sum := binary.BigEndian.Uint32(b[85:])
	return e, e.kind >= ledgerCount && e.kind <= ledgerAtLeast && sum == crc32.Checksum(b[:85], crc32.MakeTable(crc32.Castagnoli))
}

// Ledger is safe for concurrent use.
type Ledger struct {
	// OtherKeys returns the keys that share a budget with a client's key. It may be set
	// before the first use.
	OtherKeys func(protocol.ClientKey) []protocol.ClientKey

	fs   disk.FS
	held heldCounts

	mu      sync.Mutex
	objects map[counted]*tally
	err     error // set if the file is lost or cannot be read
	marked  bool  // ledgerMark exists
	mend    bool  // the end of the file is not known: write the file anew before adding to it
}

// Open reads the ledger. If it is damaged, the node refuses to decrypt lattice
// objects, and serves everything else.
func Open(d disk.FS) *Ledger {
	l := &Ledger{fs: d, objects: map[counted]*tally{}}
	_, markErr := d.ReadFile(ledgerMark)
	l.marked = markErr == nil
	b, err := d.ReadFile(ledgerFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		l.mend = true
		if !errors.Is(markErr, fs.ErrNotExist) {
			l.err = errCountsLost
		}
		return l
	case err != nil:
		l.err = err
		return l
	}
	_ = l.mark() // earlier versions wrote none; add tries again and reports a failure
	if len(b) < len(ledgerMagic) || string(b[:len(ledgerMagic)]) != ledgerMagic {
		l.err = errCountsLost
		return l
	}
	lines := 0
	for b = b[len(ledgerMagic):]; len(b) > 0; b = b[ledgerEntry:] {
		// A crash cut this record off, so its answer never left the node.
		if len(b) < ledgerEntry {
			l.mend = true
			break
		}
		e, ok := readEntry(b)
		if !ok {
			// Some file systems extend a file before they write its data. So zeros at the
			// end are records whose answers never left the node.
			if len(bytes.TrimRight(b, "\x00")) > ledgerEntry {
				l.err = errCountsLost
				return l
			}
			l.mend = true
			break
		}
		l.take(&e)
		lines++
	}
	l.mend = l.mend || lines > 64 && lines > 2*len(l.entries())
	return l
}

var errCountsLost = fmt.Errorf("%s: missing or %w; this node cannot decrypt lattice objects until `tae-node keyset repair NAME` has fetched the counts from the other members", ledgerFile, store.ErrDamaged)

// Err returns why decryptions cannot be counted, or nil.
func (l *Ledger) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// mark creates ledgerMark. The ledger must exist.
func (l *Ledger) mark() (err error) {
	if !l.marked {
		err = l.fs.WriteFileAtomic(ledgerMark, nil, 0o600)
		l.marked = err == nil
	}
	return err
}

// rewrite replaces the file by the counts in memory. Callers hold mu.
func (l *Ledger) rewrite() error {
	b := []byte(ledgerMagic)
	for _, e := range l.entries() {
		b = e.append(b)
	}
	if err := l.fs.WriteFileAtomic(ledgerFile, b, 0o600); err != nil {
		return err
	}
	l.mend, l.err = false, nil
	return nil
}

func (l *Ledger) of(o counted) *tally {
	t := l.objects[o]
	if t == nil {
		t = &tally{clients: map[protocol.ClientKey]uint32{}}
		l.objects[o] = t
	}
	return t
}

func (l *Ledger) take(e *entry) {
	t := l.of(e.object)
	switch e.kind {
	case ledgerCount:
		t.clients[e.client] = min(t.clients[e.client]+min(e.count, ledgerMost), ledgerMost)
	case ledgerGrant:
		t.granted += int(min(e.count, ledgerMost))
	case ledgerAtLeast:
		t.clients[e.client] = max(t.clients[e.client], min(e.count, ledgerMost))
	}
}

// entries returns the smallest list of records with the same counts.
func (l *Ledger) entries() (list []entry) {
	for o, t := range l.objects {
		for client, n := range t.clients {
			list = append(list, entry{ledgerAtLeast, o, client, n})
		}
		list = append(list, grantEntries(o, t.granted)...)
	}
	return list
}

// add makes the entries durable and then counts them. Callers hold mu.
func (l *Ledger) add(entries []entry) error {
	if l.err != nil {
		return l.err
	}
	if l.mend {
		if err := l.rewrite(); err != nil {
			return err
		}
	}
	if err := l.mark(); err != nil {
		return err
	}
	var b []byte
	for i := range entries {
		b = entries[i].append(b)
	}
	if err := l.fs.AppendFile(ledgerFile, b, 0o600); err != nil {
		l.mend = true
		return err
	}
	for i := range entries {
		l.take(&entries[i])
	}
	return nil
}

// Spend implements protocol.Ledger.
func (l *Ledger) Spend(cert *protocol.Certificate, client protocol.ClientKey, items []protocol.Identity) ([]int, error) {
	all, each := protocol.DecryptionLimits(cert.N, cert.T)
	var others []protocol.ClientKey
	if l.OtherKeys != nil {
		others = l.OtherKeys(client)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	left := make([]int, len(items))
	var entries []entry
	more := map[counted]int{} // decryptions within this call
	for i, first := range items {
		o := counted{cert.Keyset, first}
		var t tally
		if known := l.objects[o]; known != nil {
			t = *known
		}
		used := int(t.clients[client])
		for _, key := range others {
			used += int(t.clients[key])
		}
		rest := min(all+t.granted-t.all(), each+t.granted-used) - more[o]
		if rest <= 0 {
			left[i] = -1
			continue
		}
		left[i] = rest - 1
		more[o]++
		entries = append(entries, entry{ledgerCount, o, client, 1})
	}
	if len(entries) == 0 {
		return left, l.err
	}
	return left, l.add(entries)
}

// merge takes over counts that other members vouch for, if they are higher.
func (l *Ledger) merge(reported []entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var higher []entry
	for _, e := range reported {
		known := uint32(0)
		if t := l.objects[e.object]; t != nil {
			known = t.clients[e.client]
		}
		if e.kind = ledgerAtLeast; e.count > known {
			higher = append(higher, e)
		}
	}
	if errors.Is(l.err, errCountsLost) { // stored once enough members have reported
		for i := range higher {
			l.take(&higher[i])
		}
		return nil
	}
	if len(higher) == 0 {
		return l.err
	}
	return l.add(higher)
}
