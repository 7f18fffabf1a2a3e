package compute

import (
	"context"
	"sync"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/compute/wire"
	"github.com/tae/tae/internal/crypto/labelhash"
)

// A ballot collects the responses of a key's holders to one request. It is safe for
// concurrent use.
type ballot struct {
	request wire.Request
	size    int // of the value in bytes

	mu     sync.Mutex
	votes  map[[32]byte]dprf.Set // by hash of the value
	values map[[32]byte][]byte
}

// newBallots returns a ballot for each of the keys.
func newBallots(keys int, req wire.Request, size int) (list []*ballot) {
	for key := range keys {
		req.Key = uint8(key)
		list = append(list, &ballot{request: req, size: size, votes: map[[32]byte]dprf.Set{}, values: map[[32]byte][]byte{}})
	}
	return list
}

// record counts a vote, unless value is nil and no other node has supplied it.
func (b *ballot) record(node int, hash [32]byte, value []byte) (counted bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.values[hash] == nil {
		if value == nil {
			return false
		}
		b.values[hash] = value
	}
	b.votes[hash] |= dprf.SetOf(node)
	return true
}

// leader returns the value with the most votes, and who voted for and against it.
func (b *ballot) leader() (value []byte, agree, dissent dprf.Set) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var all dprf.Set
	for hash, voters := range b.votes {
		if all |= voters; voters.Size() > agree.Size() {
			value, agree = b.values[hash], voters
		}
	}
	return value, agree, all &^ agree
}

// vote casts the member's vote for every key that it holds.
func (m *member) vote(ctx context.Context, job wire.JobID, ballots []*ballot) error {
	for _, b := range ballots {
		if m.group.Certificate().Layout().Set(int(b.request.Key)).Has(m.node) {
			if err := m.cast(ctx, job, b); err != nil {
				return err
			}
		}
	}
	return nil
}

// cast fetches the node's value only if its hash shows that it is a new one.
func (m *member) cast(ctx context.Context, job wire.JobID, b *ballot) error {
	req := b.request
	req.Job = job
	if known, _, _ := b.leader(); known != nil {
		hash, err := m.call(ctx, req.Encode(), labelhash.Size, m.timeout)
		if err != nil || b.record(m.node, [32]byte(hash), nil) {
			return err
		}
	}
	req.Full = true
	value, err := m.call(ctx, req.Encode(), b.size, m.timeout)
	if err == nil {
		b.record(m.node, wire.PartHash(value), value)
	}
	return err
}
