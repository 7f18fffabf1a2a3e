package doctor

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/node/admin"
)

// obstaclesTimeout bounds the questions about all keysets, each of which may wait for a member.
const obstaclesTimeout = 15 * time.Second

// A stall is a finding about a destruction that something keeps from proceeding.
type stall struct {
	finding int // its index
	keyset  string
	epoch   uint16
}

// obstacles gives each stall the remedies that `keyset usage` prints. It asks all members, so the
// console does without it. A stall keeps its own remedy if there are none.
func (r *Report) obstacles(ctx context.Context, dir string) {
	ctx, cancel := context.WithTimeout(ctx, obstaclesTimeout)
	defer cancel()
	known := map[string][]admin.Obstacle{}
	for _, s := range r.stalls {
		if _, asked := known[s.keyset]; !asked {
			u, err := admin.AskUsage(ctx, dir, s.keyset)
			if err != nil {
				continue
			}
			known[s.keyset] = u.Obstacles
		}
		if remedy := remedyFor(s.epoch, known[s.keyset]); remedy != "" {
			r.Findings[s.finding].Remedy = remedy
		}
	}
}

// remedyFor puts the remedies of an epoch on one line.
func remedyFor(epoch uint16, obstacles []admin.Obstacle) string {
	var remedies []string
	for _, o := range obstacles {
		if !slices.Contains(o.Epochs, epoch) {
			continue
		}
		for i, remedy := range o.Remedies {
			text := remedy.Advice
			if i == 0 {
				text = "[" + o.String() + "] " + text
			}
			for _, c := range remedy.Commands {
				text += ", " + c.Who() + ": `" + c.Line + "`"
			}
			remedies = append(remedies, text)
		}
	}
	return strings.Join(remedies, "; ")
}
