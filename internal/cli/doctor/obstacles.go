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
func (r *Report) obstacles(ctx context.Context, dir, self string) {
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
		r.Findings[s.finding].advise(self, s.epoch, known[s.keyset])
	}
}

// advise takes the remedies from an epoch's obstacles, if they have any. A referral to the command for many keysets stays.
func (f *Finding) advise(node string, epoch uint16, obstacles []admin.Obstacle) {
	steps := stepsFor(epoch, obstacles)
	if len(steps) == 0 {
		return
	}
	advice, script := describeSteps(steps), commandsOf(node, steps)
	if f.Advice() == seeHeld {
		advice, script = seeHeld, nil
	}
	cancellation := slices.DeleteFunc(f.Remedies, func(r Remedy) bool { return r.Advice != keepAdvice })
	f.Remedies = nil
	for _, step := range steps {
		f.Remedies = append(f.Remedies, Remedy{Remedy: afterPass(step)})
	}
	for _, r := range cancellation { // it stays out of the script, all of which an operator runs
		f.Remedies = append(f.Remedies, r)
		advice += "; or, " + r.Advice + ": `" + r.Commands[0].Line + "`"
	}
	f.sumUp(advice, script)
}

// splitRemedies sets an obstacle's acknowledgement, if it has one, apart from its other remedies.
func splitRemedies(o admin.Obstacle) (others []admin.Remedy, acknowledgement *admin.Remedy) {
	last := len(o.Remedies) - 1
	if !o.Acknowledgeable || last < 0 {
		return o.Remedies, nil
	}
	alone := o.Remedies[last]
	alone.Advice = strings.TrimPrefix(alone.Advice, "or, ")
	return o.Remedies[:last], &alone
}

// stepsFor returns the remedies of an epoch's obstacles, those with the same advice as one. Where
// an acknowledgement suffices, it leaves out the alternatives.
func stepsFor(epoch uint16, obstacles []admin.Obstacle) (steps []admin.Remedy) {
	for _, o := range obstacles {
		if !slices.Contains(o.Epochs, epoch) {
			continue
		}
		remedies, acknowledgement := splitRemedies(o)
		if acknowledgement != nil {
			remedies = []admin.Remedy{*acknowledgement}
		}
		for _, remedy := range remedies {
			i := slices.IndexFunc(steps, func(step admin.Remedy) bool { return step.Advice == remedy.Advice })
			if i < 0 {
				i = len(steps)
				steps = append(steps, admin.Remedy{Effect: remedy.Effect, Advice: remedy.Advice})
			}
			for _, c := range remedy.Commands {
				if (c.Epoch == 0 || c.Epoch == epoch) && !slices.Contains(steps[i].Commands, c) {
					steps[i].Commands = append(steps[i].Commands, c)
				}
			}
		}
	}
	return steps
}

// describeSteps puts the advice on one line. It quotes a client's command, and only names that of
// the nodes, whose directories differ.
func describeSteps(steps []admin.Remedy) string {
	var texts []string
	for _, step := range steps {
		var how, nodes []string
		var name string
		for _, c := range step.Commands {
			if c.Client != "" {
				how = append(how, "`"+c.Line+"` "+c.Who())
				continue
			}
			nodes = append(nodes, c.Node)
			name = commandName(c.Line)
		}
		if len(nodes) > 0 {
			slices.Sort(nodes)
			how = append(how, "`"+name+"` on "+strings.Join(slices.Compact(nodes), ", "))
		}
		if len(how) > 0 {
			step.Advice += ": " + strings.Join(how, ", ")
		}
		texts = append(texts, step.Advice)
	}
	return strings.Join(texts, "; ")
}

// commandName returns the two words after the program's name, such as "keyset close". It adds a flag
// that reverses the command, without which the name would advise the opposite.
func commandName(line string) string {
	words := strings.Fields(line)
	name := strings.Join(words[min(len(words), 1):min(len(words), 3)], " ")
	for _, reversal := range []string{"--undo", "--cancel"} {
		if slices.Contains(words, reversal) {
			name += " " + reversal
		}
	}
	return name
}

// commandsOf returns the commands for the operator of one node.
func commandsOf(node string, steps []admin.Remedy) (lines []string) {
	for _, step := range steps {
		for _, c := range step.Commands {
			if c.Node == node && !slices.Contains(lines, c.Line) {
				lines = append(lines, c.Line)
			}
		}
	}
	return lines
}
