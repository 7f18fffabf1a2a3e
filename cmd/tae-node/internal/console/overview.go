package console

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/wildcard"
	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/node/admin"
)

type overviewPage struct {
	Nodes      []nodeMark
	Height     int // of the picture
	Responding int
	Tasks      excerpt[task]
	Keysets    excerpt[keysetRow]
	Total      int // keysets before filtering
	Filter     string
	Unchecked  []string
}

// A nodeMark is a node in the picture. The first is this node.
type nodeMark struct {
	Name, Software string
	State          badge
	Y              int // of its centre
}

func (s *Server) overview(r *http.Request, now snapshot) overviewPage {
	p := overviewPage{Nodes: nodeMarks(now), Tasks: first(mergeAlike(s.tasks(now))), Total: len(now.keysets), Filter: strings.TrimSpace(r.FormValue("q"))}
	patterns := namePatterns(p.Filter)
	p.Keysets = first(slices.DeleteFunc(slices.Clone(now.keysets), func(k keysetRow) bool { return !wildcard.Admits(patterns, k.Name) }))
	p.Unchecked = doctor.SlowChecks()
	const rowHeight = 64
	p.Height = max(len(p.Nodes)-1, 1) * rowHeight
	for i := range p.Nodes {
		n := &p.Nodes[i]
		if n.Y = i*rowHeight - rowHeight/2; i == 0 {
			n.Y = p.Height / 2
		}
		if n.State.Level == doctor.OK {
			p.Responding++
		}
	}
	return p
}

func nodeMarks(now snapshot) []nodeMark {
	if now.Config == nil {
		return nil
	}
	if now.Status == nil {
		marks := []nodeMark{{Name: now.Config.Name, State: badge{doctor.Fail, "no response"}}}
		for _, m := range now.Cluster.Members {
			if m.Name != now.Config.Name {
				marks = append(marks, nodeMark{Name: m.Name, State: unknown})
			}
		}
		return marks
	}
	marks := []nodeMark{{Name: now.Status.Node, Software: now.Status.Software, State: badge{doctor.OK, "this node"}}}
	for _, n := range now.Others {
		state := badge{doctor.OK, fmt.Sprintf("up, %.1f ms", n.RTTMillis)}
		if n.Kind == admin.KindBlocked {
			state = badge{doctor.Warn, "blocked"}
		} else if n.Error != "" {
			state = badge{doctor.Fail, "unreachable"}
		}
		marks = append(marks, nodeMark{Name: n.Name, Software: n.Software, State: state})
	}
	return marks
}
