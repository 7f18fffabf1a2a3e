package window

// A queue is a doubly linked list of places. Every call passes through one, and container/list would
// allocate for each.
type queue struct{ oldest, newest *Place }

func (q *queue) push(p *Place) {
	p.in = q
	p.older = q.newest
	if q.newest == nil {
		q.oldest = p
	} else {
		q.newest.newer = p
	}
	q.newest = p
}

func (q *queue) remove(p *Place) {
	if p.older == nil {
		q.oldest = p.newer
	} else {
		p.older.newer = p.newer
	}
	if p.newer == nil {
		q.newest = p.older
	} else {
		p.newer.older = p.older
	}
	p.in = nil
	p.older = nil
	p.newer = nil
}

// all yields the places, the oldest first. The loop may remove the one that it is given.
func (q *queue) all(yield func(*Place) bool) {
	for p := q.oldest; p != nil; {
		next := p.newer
		if !yield(p) {
			return
		}
		p = next
	}
}
