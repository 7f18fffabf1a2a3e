package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/cli/diagnosis"
	"github.com/tae/tae/internal/node/admin"
)

// This file puts the remedies that package diagnosis chooses into words.

// DeletedRemedy has no command, since fewer than t members may be lying about a deletion. Only the guide has it, behind its precaution.
const DeletedRemedy = `no repair can succeed, since some members have deleted it, and fewer than t can help; ` +
	`ask the other operators whether it was deleted, and follow step 3 of "One node is lost" in docs/recovery.md`

// problemAt returns a problem that some nodes have with a keyset.
func (r *Report) problemAt(kind diagnosis.ProblemKind, keyset string, nodes ...string) diagnosis.Problem {
	return diagnosis.Problem{Kind: kind, Keyset: keyset, Nodes: nodes, Here: slices.Contains(nodes, r.site.Node)}
}

// advise gives the last finding the remedy for a problem. repair is the finding's own wording for a repair.
// It reports whether this node's operator is to begin one.
func (r *Report) advise(p diagnosis.Problem, repair string) (repairsHere bool) {
	f, nodes := r.last(), strings.Join(p.Nodes, ", ")
	remedy := r.adviser.Remedy(p)
	f.Fault.Details += fmt.Sprint(remedy)
	switch remedy {
	case diagnosis.Repair:
		r.say(repair)
		r.takesAll("repair")
	case diagnosis.ApproveRepair:
		r.awaitRepair(nameInCommand(p.Keyset))
	case diagnosis.RestoreHolders:
		r.say(diagnosis.StrandedRemedy)
		r.strandedShown[p.Keyset] = true
	case diagnosis.AskAboutDeletion:
		r.say(DeletedRemedy)
	case diagnosis.AskThere:
		r.say("some members have deleted it, so run `tae-node doctor` on " + nodes)
	case diagnosis.AwaitFollowing:
		r.say("if that lasts, run `tae-node doctor` on " + nodes)
	case diagnosis.ConfirmState: // which holds for all the node's keysets at once
		r.say("start the other members; or compare `tae-node keyset list` on " + nodes + " with their operators, and run `tae-node keyset serve --all` there")
	case diagnosis.Inspect:
		r.say("see `tae-node keyset list` on " + nodes)
	}
	return remedy == diagnosis.Repair && p.Here
}

// offerRepair adds to the last finding the commands that repair a keyset on this node.
func (r *Report) offerRepair(keyset string) {
	r.offer(admin.Remedy{Effect: admin.Completes, Advice: "repair it; the other members' operators confirm the request out of band",
		Commands: slices.Concat(waiting(r.site.here("keyset", "repair", keyset)), r.acceptRepair(keyset))})
	r.takesAll("repair", "accept")
}

// awaitRepair has the last finding advise the approval of the repair that this node has requested.
func (r *Report) awaitRepair(keyset string) {
	const advice = "its repair is requested; the other members' operators confirm that out of band"
	r.say(advice + ", and run `tae-node keyset accept " + keyset + " --from " + r.site.Node + "`; `tae-node keyset list` shows what it waits for")
	r.offer(admin.Remedy{Effect: admin.Completes, Advice: advice, Commands: r.acceptRepair(keyset)})
	r.takesAll("accept")
	r.lastRemedy().requested = true
}

// acceptRepair returns the commands with which the other members approve this node's repair.
func (r *Report) acceptRepair(keyset string) []admin.Command {
	s := r.site
	deleters := r.Diagnosis.DeletedBy(r.undeleted[keyset].ID)
	others := diagnosis.Without(r.Diagnosis.Holders(keyset, s.Nodes), append(deleters, s.Node))
	return s.on(others, "keyset", "accept", keyset, "--from", s.Node)
}

// stranded reports the keysets whose newest keys too few members have, unless another finding says so.
// A member that lacks only the newest epoch does not know it.
func (r *Report) stranded() {
	for _, name := range r.gaps.Stranded {
		if !r.strandedShown[name] && !r.ending[name] {
			r.keyset(name).fault("stranded").warn(diagnosis.StrandedRemedy, "fewer than t members have its newest keys")
		}
	}
}
