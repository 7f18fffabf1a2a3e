package console

import (
	"slices"
	"strings"

	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/node/admin"
)

// A remedy is one way to deal with a task.
type remedy struct {
	Label string
	Steps []step
}

// A step is what one Copy button offers.
type step struct {
	Where   string // who runs it, if the command says that
	Command string
}

// here returns a remedy of one command on this node.
func (s *Server) here(label string, args ...string) []remedy {
	return []remedy{{Label: label, Steps: []step{{Command: s.command(args...)}}}}
}

func (s *Server) remediesOf(f doctor.Finding, now snapshot) (remedies []remedy) {
	if f.Check == doctor.InstalledVersion { // unlike doctor, the console can outlive an upgrade
		remedies = append(remedies, remedy{Label: "restart this console first"})
	}
	self := ""
	if now.Config != nil {
		self = now.Config.Name
	}
	for _, r := range f.Remedies {
		steps := stepsOf(r.Commands, self)
		if len(r.Script) > 0 {
			steps = append(steps, step{Command: strings.Join(r.Script, "\n")})
		}
		remedies = append(remedies, remedy{Label: r.Advice, Steps: steps})
	}
	if !slices.ContainsFunc(remedies, func(r remedy) bool { return len(r.Steps) > 0 }) {
		remedies = append(remedies, s.here("then check again", "doctor")...)
	}
	return remedies
}

// stepsOf makes one step of adjacent commands that differ only in their node. It has this node's line, if there is one.
func stepsOf(commands []admin.Command, self string) (steps []step) {
	withoutDir := func(c admin.Command) string {
		line, _, _ := strings.Cut(c.Line, " --dir ")
		return line
	}
	for len(commands) > 0 {
		first, size := commands[0], 1
		for size < len(commands) && first.Client == "" && withoutDir(commands[size]) == withoutDir(first) {
			size++
		}
		steps = append(steps, stepOf(commands[:size], self))
		commands = commands[size:]
	}
	return steps
}

func stepOf(alike []admin.Command, self string) step {
	shown := alike[0]
	if shown.Client != "" {
		return step{Where: shown.Who(), Command: shown.Line}
	}
	var nodes []string
	for _, c := range alike {
		name := c.Node
		if name == self {
			shown = c
			name += " (this node)"
		}
		nodes = append(nodes, name)
	}
	return step{Where: "on " + strings.Join(nodes, ", "), Command: shown.Line}
}

// rewritten returns a copy of the remedies, with each label and command passed through f.
func rewritten(remedies []remedy, f func(string) string) (list []remedy) {
	for _, r := range remedies {
		next := remedy{Label: f(r.Label)}
		for _, s := range r.Steps {
			next.Steps = append(next.Steps, step{Where: s.Where, Command: f(s.Command)})
		}
		list = append(list, next)
	}
	return list
}
