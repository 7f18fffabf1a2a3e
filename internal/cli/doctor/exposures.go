package doctor

import (
	"context"
	"slices"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// exposures warns until every member has destroyed the epochs that a former member had.
func (r *Report) exposures(status *admin.NodeStatus) {
	for _, w := range status.ExposureWarnings() {
		r.warn("replacement", w.Remedy, "unfinished: %s", w.Text)
		switch e := w.Exposure; e.Step {
		case admin.StepAccept:
			r.offerRenewal(e, status.Keysets)
		case admin.StepDestroy:
			// A keyset that the others have deleted has its own finding, and no pass would reach it.
			if slices.ContainsFunc(e.Keysets, func(k admin.KeysetExposure) bool { return awaitsPass(k) && !r.ending[k.Name] }) {
				r.offer(r.site.destruction(e))
			}
		}
	}
}

// askAboutSuspensions completes the exposures if a disabled keyset may keep one open. That takes a
// question to all members about each keyset, so the console does without it.
func askAboutSuspensions(ctx context.Context, dir string, status *admin.NodeStatus) {
	if !slices.ContainsFunc(status.Keysets, func(k admin.KeysetInfo) bool { return k.Disabled }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, obstaclesTimeout)
	defer cancel()
	for i, e := range status.Exposures {
		if e.Step != admin.StepDestroy {
			continue
		}
		if asked, err := admin.AskExposure(ctx, dir, e.Key); err == nil { // otherwise the advised command names the keyset
			status.Exposures[i] = *asked
		}
	}
}

func (r *Report) offerRenewal(e admin.Exposure, keysets []admin.KeysetInfo) {
	due := e.Names(func(k admin.KeysetExposure) bool { return k.Step == admin.StepAccept })
	i := slices.IndexFunc(keysets, func(k admin.KeysetInfo) bool { return k.Kind == keystate.Active && slices.Contains(due, k.Name) })
	if i < 0 {
		return // another finding says why none is active
	}
	r.offer(admin.Remedy{Effect: admin.Completes, Advice: "give each keyset a new epoch",
		Commands: waiting(r.site.on(keysets[i].Members, "keyset", "accept", "--all", "--from", e.Proposer, "--exposed-to", e.Node))})
}

// awaitsPass reports whether a pass and a destruction are due, and cancel no member's deletion.
func awaitsPass(k admin.KeysetExposure) bool {
	deleting := k.Suspended != nil && (k.Suspended.Deleting || len(k.Suspended.Deleters) > 0)
	return k.Step == admin.StepDestroy && !deleting
}

// destruction returns the remedy for exposed epochs that are retired. A pass leaves out disabled
// keysets, so it enables those meanwhile.
func (s Site) destruction(e admin.Exposure) admin.Remedy {
	var enable, disable []admin.Command
	for _, k := range e.Keysets {
		if k.Suspended != nil && awaitsPass(k) {
			enable = append(enable, s.on(k.Suspended.Members, "keyset", "enable", k.Name)...)
			disable = append(disable, s.on(k.Suspended.Members, "keyset", "disable", k.Name)...)
		}
	}
	destroy := s.here("keyset", "destroy", "--exposed-to", e.Node, "--after", s.wait())
	const advice = "rotate the objects of every inventory, and go on only if that succeeds"
	return admin.Remedy{Effect: admin.Completes, Advice: advice, Commands: slices.Concat(enable, []admin.Command{anyPass}, disable, destroy)}
}
