package p2p

import (
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// delayFactor is how many times its recent delay a session must at least be silent to be suspected.
	delayFactor = 4
	// delayFade is the part of the delay that each probeStep forgets: by default, half in five seconds.
	delayFade = 16
)

// A delayMeter holds the longest recent wait between a request and the next sign of life. On an
// overloaded node, that is far longer than the round trip of an idle moment. Safe for concurrent use.
type delayMeter struct {
	mu      sync.Mutex
	waiting time.Time // of the first request since the last sign of life, or zero
	longest time.Duration
}

func (m *delayMeter) sent() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.waiting.IsZero() {
		m.waiting = time.Now()
	}
}

func (m *delayMeter) heard() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.waiting.IsZero() {
		m.longest = max(m.longest, time.Since(m.waiting))
		m.waiting = time.Time{}
	}
}

// note counts a wait that may not have ended yet.
func (m *delayMeter) note(wait time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.longest = max(m.longest, wait)
}

// fade is called once in each probeStep, so that a quiet session forgets a busy time.
func (m *delayMeter) fade() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.longest -= m.longest / delayFade
}

// allowance returns how long a silence is no cause for suspicion, at most limit. It is random,
// since all clients of a node meet its silence at the same moment.
func (m *delayMeter) allowance(limit time.Duration) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	least := min(delayFactor*m.longest, limit/2)
	return least + rand.N(least+1)
}
