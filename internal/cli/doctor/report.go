// Package doctor checks the installation of a node or a client: everything that can be seen
// from one machine and has kept a cluster from working before. It changes nothing.
package doctor

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// A Level is how bad a finding is.
type Level string

// Only Fail makes the command fail.
const (
	OK   Level = "ok"
	Warn Level = "warn"
	Fail Level = "fail"
)

// A Finding is the result of one check.
type Finding struct {
	Level  Level  `json:"level"`
	Check  string `json:"check"`
	Text   string `json:"text"`
	Remedy string `json:"remedy,omitempty"`
	// Command has the arguments, without --dir, of the tae-node command that applies the remedy.
	Command []string `json:"-"`
}

// A Report is the result of all.
type Report struct {
	Schema   int       `json:"schema_version"`
	Findings []Finding `json:"findings"`

	// AuditFails is set if the running node cannot write its audit log, and so decrypts nothing.
	AuditFails bool `json:"-"`

	stalls []stall
}

// clusterFile is the check that comes first: what follows means little when the nodes do
// not agree on who they are.
const clusterFile = "cluster file"

func (r *Report) ok(check, format string, args ...any) {
	r.Findings = append(r.Findings, Finding{OK, check, fmt.Sprintf(format, args...), "", nil})
}

func (r *Report) warn(check, remedy, format string, args ...any) {
	r.Findings = append(r.Findings, Finding{Warn, check, fmt.Sprintf(format, args...), remedy, nil})
}

func (r *Report) fail(check, remedy, format string, args ...any) {
	text := strings.TrimPrefix(fmt.Sprintf(format, args...), check+": ") // which errors of configuration begin with
	r.Findings = append(r.Findings, Finding{Fail, check, text, remedy, nil})
}

// command sets the Command of the last finding.
func (r *Report) command(args ...string) { r.Findings[len(r.Findings)-1].Command = args }

// done puts the findings in order.
func (r *Report) done() *Report {
	r.Schema = 1
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		switch {
		case a.Check == clusterFile && b.Check != clusterFile:
			return -1
		case b.Check == clusterFile && a.Check != clusterFile:
			return 1
		}
		return 0
	})
	return r
}

// Print writes one line per finding.
func (r *Report) Print(w io.Writer) error {
	oneLine := strings.NewReplacer("\n", " ", "\r", " ")
	for _, f := range r.Findings {
		line := fmt.Sprintf("%-4s  %s: %s", f.Level, f.Check, f.Text)
		if f.Remedy != "" {
			line += "; remedy: " + f.Remedy
		}
		if _, err := fmt.Fprintln(w, oneLine.Replace(line)); err != nil {
			return err
		}
	}
	return nil
}

// Err is nil when no check failed.
func (r *Report) Err() error {
	failed := 0
	for _, f := range r.Findings {
		if f.Level == Fail {
			failed++
		}
	}
	if failed == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d checks failed", failed, len(r.Findings))
}
