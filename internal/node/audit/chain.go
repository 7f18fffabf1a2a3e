package audit

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// A chain is an unbroken run of one node's lines, each counted once.
type chain struct {
	*Record
	segments []*segment
	fork     *fork // set if it branches off another chain
}

// A fork is where two copies of a log go on with different lines.
type fork struct {
	from *chain
	file string
	at   time.Time // of the other copy's line
}

func (c *chain) tip() *segment { return c.segments[len(c.segments)-1] }

func (c *chain) add(s *segment) {
	c.segments = append(c.segments, s)
	c.Files = append(c.Files, s.name)
	c.Lines += s.count - s.repeated
	c.Last, c.Head, c.End = s.last, s.head, s.end
	c.Expired = max(c.Expired, s.expired)
	c.Displaced = cmp.Or(s.displaced, c.Displaced)
}

// assemble joins the segments of one node, and sets how many lines each repeats. It returns
// the chains in the order of their beginnings.
func assemble(segments []*segment) (chains []*chain, err error) {
	slices.SortStableFunc(segments, func(a, b *segment) int {
		return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(b.last, a.last))
	})
	var near []*cursor // the earlier segments that the next one may overlap or continue
	defer func() {
		for _, c := range near {
			c.close()
		}
	}()
	for _, s := range segments {
		near = slices.DeleteFunc(near, func(c *cursor) bool {
			passed := c.last+1 < s.first
			if passed {
				c.close()
			}
			return passed
		})
		home, err := place(s, near)
		if err != nil {
			return nil, err
		}
		if home == nil {
			continue
		}
		if home.add(s); len(home.segments) == 1 {
			chains = append(chains, home)
		}
		near = append(near, &cursor{segment: s, chain: home})
	}
	slices.SortStableFunc(chains, func(a, b *chain) int { return a.Begin.Compare(b.Begin) })
	return chains, nil
}

// place returns the chain that a segment continues, or a new one, or nil if it has no line of its own.
func place(s *segment, near []*cursor) (*chain, error) {
	overlaps := make([]overlap, len(near))
	for i, c := range near {
		var err error
		if overlaps[i], err = c.compare(s); err != nil {
			return nil, err
		}
		if s.repeated = max(s.repeated, overlaps[i].same); s.repeated == s.count {
			return nil, nil
		}
	}
	next := s.first + uint64(s.repeated)
	fresh := &chain{Record: &Record{Node: s.node, First: next, Begin: s.begin}}
	for i, c := range near {
		switch o := overlaps[i]; {
		case o.same < s.repeated:
		case o.forked:
			fresh.Begin, fresh.fork = o.ours, &fork{c.chain, c.name, o.theirs}
		case c.segment == c.chain.tip() && c.last+1 == next && (o.same > 0 || c.head == s.prev):
			return c.chain, nil
		}
	}
	return fresh, nil
}

// A Break is a place where the files of a node do not form one chain.
type Break struct {
	Text string
	// Restart is set if the node began a new log after the earlier one, as it does after a restore.
	Restart bool
	// The logs lack the node's entries between these times, if From is before To.
	From, To time.Time
}

// breaks explains why each chain but the first is a separate one.
func breaks(chains []*chain) (list []Break) {
	var latest *chain
	for _, c := range chains {
		if c.fork != nil {
			list = append(list, c.forkBreak())
		} else if latest != nil {
			list = append(list, c.breakAfter(latest))
		}
		if latest == nil || c.End.After(latest.End) {
			latest = c
		}
	}
	return list
}

func (c *chain) forkBreak() Break {
	b := Break{From: c.fork.from.End, To: c.Begin}
	if c.Begin.Before(c.fork.at) {
		b.From, b.To = c.End, c.fork.at
	}
	b.Text = fmt.Sprintf("%s: disagrees with %s from line %d of %.64s on: the log was cut, rolled back or rewritten%s",
		c.Files[0], c.fork.file, c.First, c.Node, b.period())
	return b
}

func (c *chain) breakAfter(earlier *chain) Break {
	b := Break{From: earlier.End, To: c.Begin}
	name, before := c.Files[0], earlier.tip().name
	switch {
	case c.First > earlier.Last+1:
		cause := "a file between them is missing, or one was truncated"
		if c.First <= c.Expired+1 {
			cause += ", or retention removed it before it was copied"
		}
		b.Text = fmt.Sprintf("%s: does not continue %s: %s%s", name, before, cause, b.period())
	case c.First == earlier.Last+1:
		b.Text = fmt.Sprintf("%s: does not continue %s: a line was altered, or the log was replaced%s", name, before, b.period())
	case c.First <= c.Expired+1 && c.Begin.After(earlier.End): // at line 1, apart from what has expired
		b.Restart = true
		b.Text = fmt.Sprintf("%s: the log of %.64s starts again after %s, as it does after a restore%s", name, c.Node, before, b.period())
	default:
		b.Text = fmt.Sprintf("%s: disagrees with %s: they are different logs of %.64s", name, before, c.Node)
	}
	return b
}

func (b Break) period() string {
	if !b.From.Before(b.To) {
		return ""
	}
	return fmt.Sprintf("; its entries from %s to %s are not in these files", timeText(b.From), timeText(b.To))
}

// timeText is exact enough to be passed to --since or --until.
func timeText(at time.Time) string { return at.UTC().Format(time.RFC3339Nano) }
