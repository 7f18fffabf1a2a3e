package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/protocol"
)

// Spot checks are specified in docs/spec.md section 8.13.
const (
	// A window ends after windowTime or windowRequests.
	windowTime     = 10 * time.Second
	windowRequests = 1000
	// firstWait and checkWait are how long, at least, a first request and the check of a window
	// wait for further nodes once t have responded. A caller waits for the former.
	firstWait = 50 * time.Millisecond
	checkWait = time.Second
	// checkLimit bounds a check, and so the time that Close takes for all.
	checkLimit = 5 * time.Second
)

// spotChecks divides a client's unchecked encryptions into windows, by keyset and epoch, and
// checks one item of each. Safe for concurrent use.
type spotChecks struct {
	c *Client
	// pick returns a number below n that no node can predict. The global generator of
	// math/rand/v2 is ChaCha8, seeded by the operating system.
	pick    func(n int) int
	running sync.WaitGroup

	mu      sync.Mutex
	windows map[keysetEpoch]*spotWindow
	started map[protocol.KeysetID]bool // the keyset has had its first request
	closed  bool
}

type spotWindow struct {
	begun    time.Time
	timer    *time.Timer
	requests int
	items    int
	trusted  dprf.Set         // the nodes whose responses went into its objects
	sample   *protocol.Sample // each of the items with the same probability
}

func (s *spotChecks) init(c *Client) {
	s.c = c
	s.pick = rand.IntN
	s.windows = map[keysetEpoch]*spotWindow{}
	s.started = map[protocol.KeysetID]bool{}
}

// isFirst is true at its first call for a keyset.
func (s *spotChecks) isFirst(cert *protocol.Certificate) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.started[cert.Keyset] {
		return false
	}
	s.started[cert.Keyset] = true
	return true
}

// repeatFirst makes the next request the first one again.
func (s *spotChecks) repeatFirst(cert *protocol.Certificate) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.started, cert.Keyset)
}

// add enters a complete round in its epoch's window.
func (s *spotChecks) add(cert *protocol.Certificate, r *protocol.EncryptRound, items int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		s.c.findings.count(inner.CheckIncomplete)
		return
	}
	key := epochOf(cert)
	w := s.windows[key]
	if w == nil {
		w = s.begin(key)
	}
	w.requests++
	w.items += items
	w.trusted |= r.Quorum()
	// Reservoir sampling over items. Over requests, a node could spoil only large batches.
	if i := s.pick(w.items); i < items {
		if w.sample != nil {
			w.sample.Wipe()
		}
		w.sample = r.Sample(i)
	}
	if w.requests == windowRequests {
		s.end(key)
	}
}

// begin opens a window. The caller holds mu.
func (s *spotChecks) begin(key keysetEpoch) *spotWindow {
	w := &spotWindow{begun: time.Now()}
	w.timer = time.AfterFunc(windowTime, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.windows[key] == w {
			s.end(key)
		}
	})
	s.windows[key] = w
	return w
}

// end closes a window and checks it in the background. The caller holds mu.
func (s *spotChecks) end(key keysetEpoch) {
	w := s.windows[key]
	delete(s.windows, key)
	w.timer.Stop()
	s.running.Go(func() {
		defer w.sample.Wipe()
		s.c.findings.count(s.c.checkWindow(w))
		// Whatever its sample shows: the suspect may have spoiled the other items.
		if suspicion := s.c.suspicion(w.sample.Certificate(), w.trusted); suspicion != nil {
			s.c.findings.spoil(w.failure(suspicion))
		}
	})
}

// failure is the error of Close for a window whose objects are in doubt.
func (w *spotWindow) failure(dispute error) error {
	cert := w.sample.Certificate()
	return fmt.Errorf("client: a spot check of keyset %s failed, and objects that were encrypted in epoch %d may never decrypt, "+
		"above all those since %s; keep their plaintexts: %w\n%s", cert.Name, cert.Epoch, w.begun.UTC().Format(time.RFC3339), dispute, remedy)
}

// close checks the open windows, and waits for all checks. It may be called again.
func (s *spotChecks) close() {
	s.mu.Lock()
	s.closed = true
	for key := range s.windows {
		s.end(key)
	}
	s.mu.Unlock()
	s.running.Wait()
}

func (c *Client) checkWindow(w *spotWindow) inner.CheckResult {
	// Not within the client's life, since Close makes the last check. Nor within its timeout:
	// a node could use up a short one by stalling.
	ctx, cancel := context.WithTimeout(context.Background(), checkLimit)
	defer cancel()
	cert := w.sample.Certificate()
	if now := c.certs.known(cert.Name); now != nil && (now.Epoch > cert.Epoch || now.Version > cert.Version) {
		return inner.CheckIncomplete // the nodes would refuse
	}
	limits := c.askLimits(ctx, cert, cert.Params().All()&^c.verdict(cert).excluded)
	nodes, skipped := limits.checkers(cert, c.opts.checks, w.requests >= blindRequests)
	if nodes == 0 {
		return skipped
	}
	result, err := c.repeat(ctx, w.sample, nodes)
	if result == inner.CheckDisputed {
		c.findings.spoil(w.failure(c.dispute(cert, err)))
	}
	return result
}

var errNotChecking = errors.New("not part of this check")

// repeat asks the nodes for a sample in detail and compares. With CheckDisputed the error is
// a *protocol.DisputeError.
func (c *Client) repeat(ctx context.Context, sample *protocol.Sample, nodes dprf.Set) (inner.CheckResult, error) {
	cert := sample.Certificate()
	o := c.openOperation(cert, sample.Round)
	defer o.release()
	o.leaveOut(cert.Params().All()&^nodes, errNotChecking)
	r, err := o.run(ctx)
	if err != nil {
		return inner.CheckIncomplete, err
	}
	o.linger(ctx, checkWait)
	report := r.Compare()
	return r.result(report), asError(report)
}

// probe implements inner.Client.Probe.
func (c *Client) probe(ctx context.Context, keyset string) (inner.CheckResult, error) {
	ctx, cancel, err := c.bound(ctx)
	if err != nil {
		return inner.CheckIncomplete, err
	}
	defer cancel()
	cert, err := c.certificate(ctx, keyset)
	if err != nil {
		return inner.CheckIncomplete, err
	}
	if cert.Suite != protocol.SuiteTAE1 {
		return inner.CheckIncomplete, fmt.Errorf("client: keyset %s is of suite %v", keyset, cert.Suite)
	}
	limits := c.askLimits(ctx, cert, cert.Params().All())
	nodes, skipped := limits.checkers(cert, c.opts.checks, false)
	if nodes == 0 {
		return skipped, nil
	}
	// An earlier release would record this client as a writer, which holds back erasure.
	if nodes &^= limits.outdated; nodes.Size() < cert.T {
		return inner.CheckOutdated, nil
	}
	sample := protocol.Probe(cert)
	defer sample.Wipe()
	result, err := c.repeat(ctx, sample, nodes)
	if report, ok := errors.AsType[*protocol.DisputeError](err); ok {
		err = c.named(cert, report)
	}
	return result, err
}
