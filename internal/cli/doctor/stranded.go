package doctor

import (
	"slices"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/cli/diagnosis"
)

var nodesRepairAdvice = lazyregexp.New("; (run )?`tae-node keyset repair .*")

// stranded takes the repair out of all earlier findings about the keysets whose newest keys too few members have, since it
// could not succeed. Each such keyset gets the way out instead.
func (r *Report) stranded() {
	advised := map[string]bool{}
	for i, f := range r.Findings {
		_, isStranded := slices.BinarySearch(r.gaps.Stranded, f.Keyset)
		if !isStranded || !f.advisesRepair() {
			continue
		}
		text := nodesRepairAdvice().ReplaceAllString(f.Text, "")
		r.Findings[i] = Finding{Level: f.Level, Check: f.Check, Keyset: f.Keyset, Fault: f.Fault, Text: text, Remedy: diagnosis.StrandedRemedy}
		advised[f.Keyset] = true
	}

	for _, name := range r.gaps.Stranded {
		if !advised[name] && !r.ending[name] { // a member lacks only the newest epoch, and does not know it
			r.keyset(name).warn(diagnosis.StrandedRemedy, "fewer than t members have its newest keys")
		}
	}
}

func (f Finding) advisesRepair() bool {
	return f.awaitsRepair || slices.Contains(f.takingAll, "repair")
}
