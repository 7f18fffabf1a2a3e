package audit

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"
)

// A Record is the result of reading the files of one node.
type Record struct {
	Node       string
	Files      []string
	Lines      int
	First      uint64 // number of the first line; above 1 if older files were not given
	Last       uint64
	Head       string // hash of the last line
	Begin, End time.Time
	Expired    uint64 `json:",omitempty"` // number of the last line that retention removed
	Displaced  string `json:",omitempty"` // the last time that a file was removed or changed while in use

	requests map[string]bool
	leftOut  map[string]int // by client: refused requests that have no line
	lines    []*Line
}

// A Report is the result of Verify.
type Report struct {
	Records []*Record
	// Notes are requests about which the records disagree. Either a line names a node
	// whose record covers the time and does not have the request: the node was not
	// reached, or its record is not complete. Or two nodes describe a request
	// differently: one of them recorded something else than it was asked.
	Notes    []string
	Receipts Receipts
}

// LeftOut is the format of the detail of a request's line that says how many refused requests
// of its client before it have no lines.
const LeftOut = "%d refused requests before this one are not recorded"

// maxCompared is the limit on the lines that Verify holds in memory.
const maxCompared = 10_000_000

// ErrTooManyLines reports logs that are too long for Verify.
var ErrTooManyLines = errors.New("more than 10,000,000 lines to compare; name the files of a shorter period, or one node's directory alone")

// maxNotes bounds the notes of a report.
const maxNotes = 100

// Verify reads the files of one or more nodes and verifies the chain of hashes of every
// record. For a line that was altered, deleted or moved it returns an error that names
// file and line, and an *fs.PathError for a file that cannot be read. Then it compares the records with each other. names has the names of the
// nodes by their indices.
func Verify(files []string, names map[int]string) (*Report, error) {
	room := maxCompared
	return verifyFiles(files, names, &room)
}

// VerifyChains is Verify without the comparison of nodes. It keeps no lines in memory, so
// it takes logs of any length, and its report must not be used for CheckReceipts.
func VerifyChains(files []string) (*Report, error) { return verifyFiles(files, nil, nil) }

func verifyFiles(files []string, names map[int]string, room *int) (*Report, error) {
	byNode := map[string][]*parsed{}
	for _, name := range files {
		p, err := readFile(name, room)
		if err != nil {
			return nil, err
		}
		byNode[p.first.Node] = append(byNode[p.first.Node], p)
	}
	r := new(Report)
	var all []*parsed
	for node, list := range byNode {
		record, err := chain(node, list)
		if err != nil {
			return nil, err
		}
		if err := r.checkRetention(record, list); err != nil {
			return nil, err
		}
		if record.Displaced != "" {
			r.Notes = append(r.Notes, record.Displaced)
		}
		r.Records = append(r.Records, record)
		all = append(all, list...)
	}
	sort.Slice(r.Records, func(i, j int) bool { return r.Records[i].Node < r.Records[j].Node })
	r.compare(all, names)
	return r, nil
}

// parsed is one file whose own chain has been verified.
type parsed struct {
	name        string
	lines       []*Line // nil unless they were asked for
	first, last *Line
	removal     *Line // the last line about retention
	count       int
	head        string
}

// readFile verifies one file. If room is not nil it keeps the lines, and subtracts their
// number from it.
func readFile(name string, room *int) (*parsed, error) {
	p := &parsed{name: name}
	err := scan(name, func(number int, b []byte) error {
		if err := p.add(b); err != nil {
			return fmt.Errorf("%s: line %d: %w", name, number, err)
		}
		if room != nil {
			if *room--; *room < 0 {
				return ErrTooManyLines
			}
			p.lines = append(p.lines, p.last)
		}
		return nil
	})
	if err == nil && p.count == 0 {
		err = fmt.Errorf("%s: is empty", name)
	}
	return p, err
}

// add checks that a line continues the file.
func (p *parsed) add(b []byte) error {
	line, err := parse(b)
	switch {
	case err != nil:
		return err
	case p.first == nil:
		p.first = line
	case line.Prev != p.head:
		return errors.New("breaks the hash chain: a line was altered, deleted or moved")
	case line.Seq != p.last.Seq+1 || line.Node != p.last.Node:
		return fmt.Errorf("has number %d of node %.64s after number %d of node %.64s", line.Seq, line.Node, p.last.Seq, p.last.Node)
	}
	if line.Expired > 0 {
		p.removal = line
	}
	line.Objects, line.RotatedTo = nil, nil // most of the memory, and covered by the hash
	p.last, p.head, p.count = line, hashLine(b), p.count+1
	return nil
}

// chain sorts the files of a node and checks that each continues the one before.
func chain(node string, list []*parsed) (*Record, error) {
	sort.Slice(list, func(i, j int) bool { return list[i].first.Seq < list[j].first.Seq })
	list = slices.CompactFunc(slices.Clone(list), func(a, b *parsed) bool { return a.head == b.head && a.count == b.count }) // copies
	r := &Record{Node: node, First: list[0].first.Seq, requests: map[string]bool{}, leftOut: map[string]int{}}
	if r.First == 1 && list[0].first.Prev != first {
		return nil, fmt.Errorf("%s: line 1: starts the log but refers to a previous line", list[0].name)
	}
	for i, p := range list {
		if i > 0 {
			before := list[i-1]
			if last := before.last; p.first.Seq != last.Seq+1 || p.first.Prev != before.head {
				return nil, fmt.Errorf("%s: does not continue %s: a file between them is missing, or one was truncated", p.name, before.name)
			}
		}
		if p.first.Op == opDisplaced {
			r.Displaced = fmt.Sprintf("%.64s reported at %.40s: %.100s", node, p.first.Time, p.first.Detail)
		}
		r.Files = append(r.Files, p.name)
		r.Lines += p.count
		r.lines = append(r.lines, p.lines...)
		last := p.last
		r.Last, r.Head = last.Seq, p.head
		for _, l := range p.lines {
			if l.Request != "" {
				r.requests[l.asking()] = true
			}
			if l.Detail == "" || l.Kind != "request" {
				continue
			}
			var count int
			if _, err := fmt.Sscanf(l.Detail, LeftOut, &count); err == nil {
				r.leftOut[l.Client] += count
			}
		}
	}
	var err error
	if r.Begin, err = time.Parse(time.RFC3339Nano, list[0].first.Time); err != nil {
		return nil, fmt.Errorf("%s: line 1: invalid timestamp", list[0].name)
	}
	last := list[len(list)-1]
	if r.End, err = time.Parse(time.RFC3339Nano, last.last.Time); err != nil {
		return nil, fmt.Errorf("%s: last line: invalid timestamp", last.name)
	}
	return r, nil
}

// asked describes what was requested. It is the same at every node.
func (l *Line) asked() string {
	return fmt.Sprintf("%s of %d items of %s, epoch %d", l.Op, l.Items, l.Keyset, l.Epoch)
}

// asking identifies a request and its client: the same request by two clients counts as
// two.
func (l *Line) asking() string { return l.Client + " " + l.Request }

// compare looks for requests that a node should have recorded and has not, or has
// recorded differently.
func (r *Report) compare(all []*parsed, names map[int]string) {
	if len(r.Records) < 2 {
		return
	}
	byName := map[string]*Record{}
	for _, record := range r.Records {
		byName[record.Node] = record
	}
	described, seen := map[string]*Line{}, map[string]bool{}
	type refused struct {
		record *Record
		client string
	}
	absent := map[refused][]*Line{}
	missing := len(r.Notes)
	note := func(format string, args ...any) {
		if missing++; len(r.Notes) < maxNotes {
			r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
		}
	}
	for _, p := range all {
		for _, l := range p.lines {
			at, err := time.Parse(time.RFC3339Nano, l.Time)
			if l.Request == "" || err != nil {
				continue
			}
			if first := described[l.Request]; first == nil {
				described[l.Request] = l
			} else if first.Node != l.Node && first.asked() != l.asked() {
				note("one request is %s in line %d of %s, and %s in line %d of %s", first.asked(), first.Seq, first.Node, l.asked(), l.Seq, l.Node)
			}
			if seen[l.asking()] {
				continue
			}
			seen[l.asking()] = true
			for _, index := range l.Quorum {
				record := byName[names[index]]
				if record == nil || record.requests[l.asking()] || at.Before(record.Begin) || at.After(record.End) {
					continue
				}
				of := refused{record, l.Client}
				absent[of] = append(absent[of], l)
			}
		}
	}
	for of, lines := range absent {
		if left := of.record.leftOut[of.client]; len(lines) <= left {
			note("%d requests by %s that other nodes logged are missing from the log of %s, which reports %d unlogged refusals", len(lines), of.client, of.record.Node, left)
			continue
		}
		for _, l := range lines {
			note("%s of %s by %s at %s, logged by %s, is missing from the log of %s", l.Op, l.Keyset, l.Client, l.Time, l.Node, of.record.Node)
		}
	}
	slices.Sort(r.Notes)
	if missing > len(r.Notes) {
		r.Notes = append(r.Notes, fmt.Sprintf("and %d more", missing-len(r.Notes)))
	}
}
