package quorum

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

// oneByOne is a transport whose nodes never answer. They fail one after the other, the
// next one whenever a whole quorum waits.
type oneByOne struct {
	size int
	mu   sync.Mutex
	wait map[int][]chan error
	n    int
}

func (o *oneByOne) Call(ctx context.Context, node int, _ []byte) ([]byte, error) {
	ch := make(chan error, 1)
	o.mu.Lock()
	o.wait[node] = append(o.wait[node], ch)
	if o.n++; o.n == o.size { // the last of a round
		o.n = 0
		time.AfterFunc(2*time.Millisecond, func() { ch <- errors.New("out of order") })
	}
	o.mu.Unlock()
	select {
	case err := <-ch:
		return nil, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// bareClient is a Client that only sends requests.
type bareClient struct{ Transport }

func (bareClient) Places(cert *protocol.Certificate) []int                    { return cert.Params().All().Nodes() }
func (bareClient) Sent(context.Context, []byte) bool                          { return false }
func (bareClient) Responded(context.Context, int)                             {}
func (bareClient) Learn(int, error)                                           {}
func (bareClient) Remember(*protocol.Certificate)                             {}
func (bareClient) MembersChanged(context.Context, *protocol.Certificate) bool { return false }
func (bareClient) NoQuorum(int, int, []Result) error                          { return errNoQuorum }

var errNoQuorum = errors.New("no quorum")

type askedRound struct{ q dprf.Set }

func (r *askedRound) Quorum() dprf.Set      { return r.q }
func (r *askedRound) Missing() dprf.Set     { return r.q }
func (r *askedRound) Add(int, []byte) error { return nil }
func (r *askedRound) Done() bool            { return false }

// Late answers never block, however many rounds an operation has begun.
func TestLateAnswersBlockNobody(t *testing.T) {
	for _, c := range []struct{ n, size int }{{5, 3}, {12, 6}, {13, 7}, {16, 8}, {24, 12}} {
		transport := &oneByOne{size: c.size, wait: map[int][]chan error{}}
		cert := &protocol.Certificate{Terms: protocol.Terms{N: c.n, T: c.size}}
		start := func(q dprf.Set) (*askedRound, error) { return &askedRound{q}, nil }
		request := func(*askedRound, int) []byte { return nil }
		o := NewOperation(NewSender(bareClient{transport}), cert, PaceOf(protocol.SuiteTAE1, protocol.OpEncrypt, 1), start, request)
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(140*time.Millisecond, cancel) // before the first hedge
		_, err := o.Run(ctx)
		cancel()
		time.Sleep(50 * time.Millisecond)
		buf := make([]byte, 1<<20)
		blocked := func() int { return strings.Count(string(buf[:runtime.Stack(buf, true)]), "[chan send") }
		left := blocked()
		for end := time.Now().Add(20 * time.Second); left > 0 && time.Now().Before(end); left = blocked() {
			time.Sleep(10 * time.Millisecond) // one that is about to go on looks the same
		}
		t.Logf("(%d,%d): %d rounds, %v, %d late, room for %d", c.n, c.size, len(o.attempts), err != nil, o.pending().Size(), cap(o.events))
		if left > 0 {
			t.Errorf("(%d,%d): %d goroutines wait for ever", c.n, c.size, left)
		}
	}
}
