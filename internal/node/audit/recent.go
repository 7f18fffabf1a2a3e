package audit

import "slices"

// recentSize is the number of requests of each client whose lines a node remembers.
const recentSize = 8192

// recent finds the lines of recent requests. It remembers them separately for each
// client, so that a client with many requests does not displace those of others.
type recent map[string]*recentOf

// recentOf has the last requests of one client, in the order of their lines.
type recentOf struct {
	list []recentLine // a ring buffer once it is full
	next int
}

type recentLine struct {
	request string
	number  uint64
}

func (r recent) add(l *Line) {
	if l.Request == "" {
		return
	}
	of := r[l.Client]
	if of == nil {
		of = new(recentOf)
		r[l.Client] = of
	}
	entry := recentLine{l.Request, l.Seq}
	if len(of.list) < recentSize {
		of.list = append(of.list, entry)
		return
	}
	of.list[of.next] = entry
	of.next = (of.next + 1) % recentSize
}

// find returns the numbers of the lines that have the client's requests, or 0 for a
// request that is not found. If a request occurs twice, it was made twice, and has two
// lines.
func (r recent) find(client string, requests []string) []uint64 {
	lines := make([]uint64, len(requests))
	of := r[client]
	if of == nil {
		return lines
	}
	wanted := make(map[string][]int, len(requests))
	for i, q := range requests {
		wanted[q] = append(wanted[q], i)
	}
	for _, part := range [][]recentLine{of.list[:of.next], of.list[of.next:]} { // the newest first
		for _, e := range slices.Backward(part) {
			at := wanted[e.request]
			if len(at) == 0 {
				continue
			}
			lines[at[len(at)-1]] = e.number
			wanted[e.request] = at[:len(at)-1]
		}
	}
	return lines
}

// Find returns the numbers of the lines that have the client's requests, or 0 for a
// request that is not among the client's last 8,192. It also returns number and hash of
// the last line, up to which the record is then durable. Others can append meanwhile: a
// client that calls Find again and again must not make them wait for the disk.
func (l *Log) Find(client string, requests []string) (lines []uint64, head uint64, hash string, err error) {
	l.mu.Lock()
	lines, head, hash = l.recent.find(client, requests), l.seq, l.prev
	l.mu.Unlock()
	if err := l.durable(head); err != nil {
		return nil, 0, "", err
	}
	return lines, head, hash, nil
}
