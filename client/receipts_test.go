package client

import (
	"context"
	"crypto/ed25519"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/protocol"
)

// signers are nodes that sign receipts; node 1 never answers.
type signers struct {
	keys   []ed25519.PrivateKey
	client protocol.ClientKey
	head   uint64
}

func (s *signers) Call(ctx context.Context, node int, req []byte) ([]byte, error) {
	if node == 1 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	list, err := protocol.ReadReceiptRequest(req[2:])
	if err != nil {
		return nil, err
	}
	r := &protocol.Receipt{Client: s.client}
	for _, q := range list {
		s.head++
		r.Requests = append(r.Requests, protocol.ReceiptRequest{Request: q, Line: s.head})
	}
	r.Head = s.head
	r.Sign(s.keys[node-1])
	return protocol.ReceiptAnswer(r), nil
}

// receiptsOf returns a client that collects receipts of two nodes, and a function that
// returns the receipts so far.
func receiptsOf(t *testing.T) (c *Client, given func() []NodeReceipt) {
	t.Helper()
	s := new(signers)
	var members []Member
	for i, name := range []string{"n1", "n2"} {
		key := ed25519.NewKeyFromSeed([]byte(strings.Repeat(string(rune('a'+i)), 32)))
		s.keys = append(s.keys, key)
		members = append(members, Member{Name: name, Key: [32]byte(key.Public().(ed25519.PublicKey))})
	}
	var mu sync.Mutex
	var list []NodeReceipt
	given = func() []NodeReceipt {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(list)
	}
	keep := func(r NodeReceipt) {
		mu.Lock()
		defer mu.Unlock()
		list = append(list, r)
	}
	own := ed25519.NewKeyFromSeed([]byte(strings.Repeat("c", 32)))
	s.client = protocol.ClientKey(own.Public().(ed25519.PublicKey))
	c, err := Open(t.Context(), WithMembers(members...), WithIdentity(own), WithTransport(s), WithReceipts(keep))
	if err != nil {
		t.Fatal(err)
	}
	return c, given
}

func (r *receipts) add(place, count int) {
	n := r.node(place)
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range count {
		n.waiting = append(n.waiting, noted{request: requestHash{byte(i), byte(i >> 8)}})
	}
}

// A node that gives no receipts does not delay those of the other nodes, which would
// otherwise forget the requests. It delays Close by one time limit at most.
func TestReceiptsOfSlowNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, given := receiptsOf(t)
		c.receipts.add(1, 1)
		time.Sleep(receiptPause + time.Millisecond) // node 1 is asked
		c.receipts.add(1, 20*protocol.MaxReceipt)
		c.receipts.add(2, 10)
		time.Sleep(2 * receiptPause)
		synctest.Wait()
		if list := given(); len(list) != 1 || list[0].Node != "n2" || list[0].Err != nil {
			t.Errorf("%d receipts while a node is slow: %v", len(list), list)
		}
		begun := time.Now()
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took > receiptLimit+time.Second {
			t.Errorf("Close took %v", took)
		}
		count := 0
		for _, r := range given() {
			if r.Node == "n1" {
				count += r.Count
				if r.Err == nil {
					t.Error("no error for what has no receipt")
				}
			}
		}
		if count != 1+20*protocol.MaxReceipt {
			t.Errorf("%d requests without a receipt are reported", count)
		}
	})
}

// The number of requests that wait for a receipt is bounded.
func TestReceiptsAreBounded(t *testing.T) {
	n := &nodeReceipts{place: 1, full: make(chan struct{}, 1), waiting: make([]noted, maxNoted)}
	r := &receipts{nodes: map[int]*nodeReceipts{1: n}}
	req := make([]byte, 33) // to decrypt nothing under no keyset
	req[0], req[1] = 1, byte(protocol.OpDecrypt)
	if _, ok := protocol.Summarize(req); !ok {
		t.Fatal("the request is none")
	}
	r.note(1, 0, req, []byte{1, byte(protocol.CodeOK)})
	if len(n.waiting) != maxNoted || n.dropped != 1 {
		t.Errorf("%d wait, %d dropped", len(n.waiting), n.dropped)
	}
}

// Receipts that an honest node never signs are reported: a request in a line from before
// it was made, and a record that became shorter or was changed.
func TestReceiptsThatContradict(t *testing.T) {
	receipt := func(head uint64, hash byte, line uint64) *protocol.Receipt {
		return &protocol.Receipt{Head: head, HeadHash: [32]byte{hash}, Requests: []protocol.ReceiptRequest{{Line: line}}}
	}
	for name, c := range map[string]struct {
		receipt *protocol.Receipt
		bad     bool
	}{
		"the next line":                {receipt(11, 2, 11), false},
		"the same end":                 {receipt(10, 1, 0), true}, // not found
		"a line of before":             {receipt(11, 2, 10), true},
		"a shorter record":             {receipt(9, 3, 9), true},
		"another line at the same end": {receipt(10, 9, 10), true},
	} {
		n := &nodeReceipts{place: 1, head: 10, hash: [32]byte{1}}
		if err := n.check(c.receipt, []noted{{floor: 10}}); (err != nil) != c.bad {
			t.Errorf("%s: %v", name, err)
		}
	}
}
