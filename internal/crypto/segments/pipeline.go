package segments

import (
	"errors"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
)

const (
	maxCores = 8
	// budget is the number of buffers that all streams of the process may have beyond their first.
	budget = (16 << 20) / Stored
)

// borrowed counts the buffers that are taken from the budget.
var borrowed atomic.Int32

var errAborted = errors.New("segments: the stream was aborted")

// A source remembers its end, which a terminal reports only once.
type source struct {
	r       io.Reader
	err     error
	aborted atomic.Bool // so that a slow source need not complete a segment that nobody will use
}

// fill reads until s has size bytes, and no further. It returns io.EOF only if s has fewer.
func (src *source) fill(s *segment, size int) error {
	for len(s.data) < size {
		if src.err != nil {
			return src.err
		}
		if src.aborted.Load() {
			return errAborted
		}
		s.reserve(1)
		var n int
		n, src.err = src.r.Read(s.data[len(s.data):min(size, cap(s.data))])
		s.data = s.data[:len(s.data)+n]
	}
	return nil
}

func writeAll(dst io.Writer, p []byte) (int, error) {
	n, err := dst.Write(p)
	if err == nil && n < len(p) {
		err = io.ErrShortWrite
	}
	return n, err
}

// A pipeline takes segments through three steps. One worker does all three for a segment, which thus
// stays in one core's cache and never waits for later input. Workers take turns to read and to write.
type pipeline struct {
	src       *source
	read      func(*segment) (last bool, err error) // in order
	transform func(*segment) error                  // concurrently
	write     func(*segment) error                  // in order

	helpers sync.WaitGroup
	idle    atomic.Int32 // workers that wait to read

	// The holder of reading owns these.
	reading chan struct{}
	ended   bool
	spare   int           // helpers that may still start
	written chan struct{} // closed when the segment that was read last has had its turn to write

	err     error                  // owned by the worker whose turn it is to write
	repanic atomic.Pointer[func()] // repeats a helper's panic
}

// run returns the first error in the order of the stream, once all workers have ended. The caller is
// the first worker, and reads into own.
func (p *pipeline) run(own *segment) error {
	p.reading = make(chan struct{}, 1)
	p.written = make(chan struct{})
	close(p.written)
	p.spare = min(runtime.GOMAXPROCS(0), maxCores) + 1 // one worker for each core, a reader and a writer
	func() {
		defer p.helpers.Wait()
		for p.step(own) {
		}
	}()
	if repanic := p.repanic.Load(); repanic != nil {
		(*repanic)()
	}
	return p.err
}

// step processes one segment, and reports whether more may follow.
func (p *pipeline) step(s *segment) bool {
	p.idle.Add(1)
	p.reading <- struct{}{}
	p.idle.Add(-1)
	if p.ended || p.src.aborted.Load() {
		<-p.reading
		return false
	}
	previous, written := p.written, make(chan struct{})
	p.written = written
	result := errAborted // if the source or the destination panics
	defer func() {
		<-previous
		if p.err == nil && result != nil {
			p.err = result
			p.src.aborted.Store(true)
		}
		close(written)
	}()
	err := p.readInTurn(s)
	if err == nil {
		err = p.transform(s)
	}
	<-previous
	if err == nil && p.err == nil {
		err = p.write(s)
	}
	s.data = s.data[:0]
	result = err
	return err == nil
}

// readInTurn reads a segment and passes the turn on, to a new helper if no worker waits for it.
func (p *pipeline) readInTurn(s *segment) error {
	defer func() { <-p.reading }()
	p.ended = true
	if last, err := p.read(s); last || err != nil {
		return err
	}
	p.ended = false
	if p.idle.Load() > 0 || p.spare == 0 {
		return nil
	}
	if borrowed.Add(1) > budget {
		borrowed.Add(-1)
		return nil
	}
	p.spare--
	p.helpers.Go(p.help)
	return nil
}

func (p *pipeline) help() {
	defer borrowed.Add(-1)
	defer func() {
		if value := recover(); value != nil { // net/http, for one, recovers only in the caller's goroutine
			p.repanic.Store(new(func() { panic(value) }))
		}
	}()
	s := &segment{data: make([]byte, 0, Stored)}
	defer s.wipe()
	for p.step(s) {
	}
}
