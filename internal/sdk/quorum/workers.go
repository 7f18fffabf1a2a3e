package quorum

import "sync/atomic"

// maxIdleWorkers covers the requests of a few batches in flight.
const maxIdleWorkers = 32

// workers runs functions in goroutines that it reuses, since a new goroutine must grow its
// stack for every request. The zero value reuses none. Safe for concurrent use.
type workers struct {
	jobs chan func()
	done <-chan struct{} // ends the idle goroutines
	idle atomic.Int32
}

// run calls job in the background, without waiting for other jobs.
func (w *workers) run(job func()) {
	select {
	case w.jobs <- job:
	default:
		go w.work(job)
	}
}

func (w *workers) work(job func()) {
	for job != nil {
		job()
		job = w.next()
	}
}

func (w *workers) next() (job func()) {
	defer w.idle.Add(-1)
	if w.idle.Add(1) <= maxIdleWorkers && w.jobs != nil {
		select {
		case job = <-w.jobs:
		case <-w.done:
		}
	}
	return job
}
