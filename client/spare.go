package client

import (
	"slices"
	"sync"
	"time"

	"github.com/tae/tae/internal/base/bufpool"
	"github.com/tae/tae/protocol"
)

// spare pools the memory of finished operations. It never has memory that a late answer
// could still write to.
type spare struct {
	encryptions, decryptions, openings, events, timers sync.Pool
}

// A loan is the requests and responses of a tae1 operation, which return to the pool together.
type loan struct {
	buffers [8][]byte // further ones are left to the garbage collector
	count   int
}

// add notes a buffer once, since a request may go to several nodes.
func (l *loan) add(b []byte) {
	same := func(other []byte) bool { return &other[0] == &b[0] }
	if len(b) > 0 && l.count < len(l.buffers) && !slices.ContainsFunc(l.buffers[:l.count], same) {
		l.buffers[l.count] = b
		l.count++
	}
}

// repay clears the buffers for reuse. Nothing may refer to them any more.
func (c *Client) repay(l *loan) {
	if c.recycles {
		for _, b := range l.buffers[:l.count] {
			bufpool.Put(b)
		}
	}
	*l = loan{}
}

// encryption is the memory of one encrypt request.
type encryption struct {
	protocol.Encryption
	messages []protocol.Message
	at       []int // index of each message among the items
}

func (s *spare) encryption() *encryption {
	if x, _ := s.encryptions.Get().(*encryption); x != nil {
		return x
	}
	return new(encryption)
}

// keepEncryption returns x to the pool. The caller has called Reset.
func (s *spare) keepEncryption(x *encryption) {
	clear(x.messages)
	s.encryptions.Put(x)
}

// decryption is the memory for the objects of one decrypt request.
type decryption struct {
	parsed []protocol.Header
	active epochPart
	reader protocol.Reader
	in     [openedAtOnce]protocol.Body
	out    [openedAtOnce]protocol.Plaintext
}

// opening is the memory for unmasked secrets.
type opening struct {
	secrets [openedAtOnce]protocol.Opened
	at      [openedAtOnce]int
	good    [openedAtOnce]bool
}

func (s *spare) opening() *opening {
	if x, _ := s.openings.Get().(*opening); x != nil {
		return x
	}
	return new(opening)
}

func (s *spare) keepOpening(x *opening) {
	*x = opening{}
	s.openings.Put(x)
}

func (s *spare) decryption() *decryption {
	if x, _ := s.decryptions.Get().(*decryption); x != nil {
		return x
	}
	return new(decryption)
}

func (s *spare) keepDecryption(x *decryption) {
	clear(x.parsed)
	clear(x.in[:])
	clear(x.out[:])
	x.reader.Reset(0)
	p := &x.active
	clear(p.headers)
	clear(p.bodies)
	*p = epochPart{headers: p.headers[:0], bodies: p.bodies[:0], at: p.at[:0]}
	s.decryptions.Put(x)
}

// channel returns an empty channel with room for so many events.
func (s *spare) channel(room int) chan event {
	if c, _ := s.events.Get().(chan event); cap(c) >= room {
		return c
	}
	return make(chan event, room)
}

// timer returns a timer that fires after d.
func (s *spare) timer(d time.Duration) *time.Timer {
	if t, _ := s.timers.Get().(*time.Timer); t != nil {
		t.Reset(d)
		return t
	}
	return time.NewTimer(d)
}

func (s *spare) keepTimer(t *time.Timer) {
	t.Stop() // since Go 1.23 its channel is empty then
	s.timers.Put(t)
}
