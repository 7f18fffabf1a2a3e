package client

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/sdk/quorum"
	"github.com/tae/tae/internal/sdk/rotator"
	"github.com/tae/tae/protocol"
)

// A resendQueue has the requests of one rotation that busy nodes have refused. They are sent again one at a
// time. Together, each could use up the rate limit of another node, so that none is served by enough.
type resendQueue struct {
	turn chan struct{} // its holder sends
	// futile is set once a request has waited in vain for the members beyond the first t. A
	// faulty one could otherwise hold up every further request as long.
	futile atomic.Bool
}

func newResendQueue() *resendQueue { return &resendQueue{turn: make(chan struct{}, 1)} }

// sendUntilServed gets the tokens of one request, and sends it again while nodes are busy.
func (s *tokenSource) sendUntilServed(ctx context.Context, headers []*protocol.Header) ([]rotator.Issued, error) {
	var stuck standstill
	for hasTurn := false; ; hasTurn = true {
		begun := time.Now()
		tokens, err := s.send(ctx, headers)
		if !errors.Is(err, ErrBusy) {
			return tokens, err
		}

		wait := stuck.note(RetryAfter(err), servedByQuorum(err, s.active), s.k.c.compared.Load())
		if stuck.shortfalls > maxShortfalls {
			s.resends.futile.Store(true)
		}
		if !s.waits(ctx, time.Since(begun), wait) {
			return nil, err
		}
		if hasTurn {
			continue
		}

		select {
		case s.resends.turn <- struct{}{}:
			defer func() { <-s.resends.turn }()
		case <-ctx.Done():
			return nil, quorum.Cause(ctx, err)
		}
	}
}

// send gets the tokens of one request, within the client's timeout.
func (s *tokenSource) send(ctx context.Context, headers []*protocol.Header) (tokens []rotator.Issued, err error) {
	ctx, cancel, err := s.k.c.bound(ctx)
	if err != nil {
		return nil, err
	}
	defer cancel()

	checking := s.checking
	checking.resends = !s.interactive && !s.resends.futile.Load()
	err = s.k.inWindow(ctx, s.active, protocol.OpRotate, len(headers), func(ctx context.Context) (err error) {
		tokens, err = s.k.tokens(ctx, s.active, headers, checking)
		return err
	})
	return tokens, err
}

// lacksOnlyTime reports whether busy members have kept a request from the responses that it needs, and
// have named a wait that a rotation accepts.
func lacksOnlyTime(err error) bool {
	wait := RetryAfter(err)
	return errors.Is(err, ErrBusy) && 0 < wait && wait <= longestWait
}

// servedByQuorum reports whether t members have served a request that has failed all the same.
func servedByQuorum(err error, cert *protocol.Certificate) bool {
	q, ok := errors.AsType[*QuorumError](err)
	return ok && q.Have >= cert.T
}

// maxShortfalls is how often a request may get t responses but too few, while no other gets enough.
const maxShortfalls = 3

// A standstill is what one request has gone through since any request was compared in full.
type standstill struct {
	compared   uint64 // the value of Client.compared during that time
	shortfalls int
	waited     time.Duration // since the first shortfall
}

// note records a refusal, and returns how long to wait. The members that have served a request have charged it,
// and can lack the budget for it just when the others have theirs again. So after a shortfall, the waits add up.
func (s *standstill) note(announced time.Duration, shortfall bool, compared uint64) time.Duration {
	if compared != s.compared {
		*s = standstill{compared: compared}
	}
	if shortfall {
		s.shortfalls++
	}
	if s.shortfalls == 0 || announced == 0 {
		return announced
	}

	s.waited = max(announced, min(s.waited+announced, longestWait))
	return s.waited
}

// longestWait is the longest that a rotation waits for nodes at once. They ask for more when the
// day's budget is spent.
const longestWait = 5 * time.Minute

// waits reports whether a request that busy nodes refused can be sent again, and waits as long
// as they said. took is how long it was tried: other requests had their turn meanwhile.
func (s *tokenSource) waits(ctx context.Context, took, wait time.Duration) bool {
	if ctx.Err() != nil || took > s.k.c.opts.timeout/2 {
		return ctx.Err() == nil
	}
	if s.interactive {
		return false
	}
	return 0 < wait && wait <= longestWait && !quorum.PastDeadline(ctx, wait) && ctxio.Sleep(ctx, wait)
}
