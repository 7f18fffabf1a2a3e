package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cli/margin"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/fullchecks"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

const (
	levelCheck    = "encryption checks"
	requiredCheck = "full checks"
	writesRemedy  = "bring the other members back, or replace those that are blocked; decryption needs only t"
)

// keysetsBy groups the names of keysets by a finding's text.
type keysetsBy map[string][]string

func (k keysetsBy) add(text, keyset string) { k[text] = append(k[text], nameInCommand(keyset)) }

// lines returns one text for each group.
func (k keysetsBy) lines() (lines []string) {
	for _, text := range slices.Sorted(maps.Keys(k)) {
		lines = append(lines, bulk.Keysets(k[text])+": "+text)
	}
	return lines
}

var levelMeanings = map[client.Checks]string{
	client.ChecksFull: "every tae1 encryption is compared among 2t-1 members",
	client.ChecksAuto: bySample,
	client.ChecksSpot: bySample,
	client.ChecksWarn: bySample,
	client.ChecksNone: "tae1 encryptions are unchecked, unless the members require full checks",
}

const bySample = "tae1 encryptions are checked by sample, unless the members require full checks; only encryption_checks: full protects every object"

// encryptionChecks names a client's level, and says where members require more or are too few for it.
func (r *Report) encryptionChecks(setting string, margins map[string]margin.Margin) {
	level := cmp.Or(client.Checks(setting), client.ChecksAuto)
	r.ok(levelCheck, "%s: %s", level, levelMeanings[level])
	required, avoidable, stopped := keysetsBy{}, keysetsBy{}, keysetsBy{}
	for _, name := range slices.Sorted(maps.Keys(margins)) {
		w := margins[name].Writes
		text := "required by " + strings.Join(w.Requiring, ", ")
		switch others := w.Able - len(w.Requiring); {
		case len(w.Requiring) == 0:
		case others >= w.T:
			avoidable.add(fmt.Sprintf("%s, but the other %d members still serve unchecked encryptions", text, others), name)
		default:
			required.add(text, name)
		}
		// With too few members in all, none can come back; spotChecks has the remedy.
		if obstacle := w.Obstacle(level == client.ChecksFull); obstacle != "" && w.N >= fullchecks.Quorum(w.T) && !margins[name].Withdrawn {
			stopped.add(obstacle, name)
		}
	}
	for _, line := range required.lines() {
		r.ok(requiredCheck, "%s", line)
	}
	for _, line := range avoidable.lines() {
		r.warn(requiredCheck, "set require_full_checks in node.yaml on every member", "%s", line)
	}
	for _, line := range stopped.lines() {
		r.warn(requiredCheck, writesRemedy, "%s", line)
	}
}

// requiredChecks says where a node's require_full_checks applies, where it cannot, and where too
// few members serve for it.
func (r *Report) requiredChecks(own *admin.NodeStatus) {
	if text := own.UnmatchedFullChecks(); text != "" {
		r.warn(requiredCheck, admin.UnmatchedRemedy, "%s", text)
	}
	required, exempt, stopped := keysetsBy{}, keysetsBy{}, keysetsBy{}
	for _, k := range own.Keysets {
		if k.Kind != keystate.Active || k.Disabled || k.Suite != protocol.SuiteTAE1.String() || !config.AnyCovers(own.RequireFullChecks, k.Name) {
			continue
		}
		if !own.RequiresFullChecks(&k) {
			exempt.add(fmt.Sprintf("exempt from require_full_checks, since %d of %d cannot expose a faulty member", k.T, k.N), k.Name)
			continue
		}
		required.add("required by this node", k.Name)
		members, need := r.Diagnosis.Members(&k), fullchecks.Quorum(k.T)
		if members.Count(serving.Serves) < need && r.Diagnosis.WithdrawnBy(k.ID) == nil {
			stopped.add(fmt.Sprintf("clients cannot encrypt: full checks need %d members; missing: %s", need, strings.Join(members.Absent(), ", ")), k.Name)
		}
	}
	for _, line := range required.lines() {
		r.ok(requiredCheck, "%s", line)
	}
	for _, line := range exempt.lines() {
		r.warn(requiredCheck, "use a keyset with t > 1 and at least 2t-1 members, or narrow require_full_checks to the other keysets", "%s", line)
	}
	for _, line := range stopped.lines() {
		r.warn(requiredCheck, writesRemedy, "%s", line)
	}
}
