package bench

import (
	"fmt"
	"slices"
	"strings"
)

// ratios compares the product with its baselines. Each repetition is a ratio of its own,
// since load on the machine that changes over a run changes both sides of it alike.
func (r *RunReport) ratios(loads []*load, samples [][]sample) {
	compare := func(name string, f func(*sample) float64, a, b int) {
		values := make([]float64, len(samples[a]))
		for k := range values {
			values[k] = f(&samples[a][k]) / f(&samples[b][k])
		}
		r.Ratios = append(r.Ratios, Ratio{name, statOf(values)})
	}
	find := func(match func(Key) bool) int {
		return slices.IndexFunc(loads, func(l *load) bool { return match(l.key) })
	}
	for i, l := range loads {
		k := l.key
		if k.Op == opKeyGen || k.Op == opToken { // they touch no message
			continue
		}
		if j := find(func(o Key) bool { return o.Subject == subjectGCM && o.Size == k.Size }); j >= 0 && j != i {
			compare(fmt.Sprintf("rate against %s: %s %s of %d B", subjectGCM, k.Subject, k.Op, k.Size), (*sample).rate, i, j)
			continue
		}
		if k.Subject != r.Suite {
			continue
		}
		rotateRatios(k, find, func(name string, j int) { compare(name, (*sample).rate, i, j) })
		label := fmt.Sprintf("%s, %d x %d of %d B", k.Op, k.Batch, k.InFlight, k.Size)
		if k.Note == noteAgain {
			label += ", again"
		}
		single := k.Batch == 1 && k.InFlight == 1
		switch {
		case k.Note == noteGrouped:
			k.Note = notePlain
			if j := find(func(o Key) bool { return o == k }); j >= 0 {
				compare("rate of single calls, grouped against one by one: "+label, (*sample).rate, i, j)
			}
		case single:
			for _, echo := range []string{subjectLibp2p, subjectTCP} {
				nodes := fmt.Sprintf("%d nodes", r.T)
				if j := find(func(o Key) bool { return o.Subject == echo && o.Op == nodes }); j >= 0 {
					compare(fmt.Sprintf("p50 against %s to %s: %s", echo, nodes, label), (*sample).p50, i, j)
				}
			}
		case k.Note == "":
			if j := find(func(o Key) bool {
				return o.Subject == subjectFloor && o.Op == k.Op && o.Batch == k.Batch && o.Size == k.Size
			}); j >= 0 {
				compare("CPU against floor: "+label, (*sample).cpu, i, j)
			}
			if j := find(func(o Key) bool { return o.Subject == subjectUnit }); j >= 0 {
				compare("CPU in scalar multiplications: "+label, (*sample).cpu, i, j)
			}
			if j := find(func(o Key) bool {
				return strings.HasPrefix(o.Subject, "dise") && o.Op == k.Op && o.Batch == k.Batch && o.Size == k.Size && o.InFlight == k.InFlight
			}); j >= 0 {
				compare(fmt.Sprintf("rate against %s: %s", loads[j].key.Subject, label), (*sample).rate, i, j)
			}
		}
	}
}
