package client

import "sync"

// A limiter bounds concurrent work by its capacity. The nil limiter works sequentially.
type limiter chan struct{}

func (l limiter) do(work func()) {
	if l != nil {
		l <- struct{}{}
		defer func() { <-l }()
	}
	work()
}

// start waits for a place, and then runs work in the group. l must not be nil.
func (l limiter) start(group *sync.WaitGroup, work func()) {
	l <- struct{}{}
	group.Go(func() {
		defer func() { <-l }()
		work()
	})
}

func (l limiter) each(entries []*entry, work func(*entry)) {
	if l == nil {
		for _, e := range entries {
			work(e)
		}
		return
	}
	var group sync.WaitGroup
	for _, e := range entries {
		l.start(&group, func() { work(e) })
	}
	group.Wait()
}
