package console

import (
	"slices"

	"github.com/tae/tae/internal/cli/doctor"
)

var urgency = map[doctor.Level]int{doctor.Fail: 4, doctor.Warn: 3, notice: 2, doctor.OK: 1}

func mostUrgentFirst(a, b badge) int { return urgency[b.Level] - urgency[a.Level] }

func health(now snapshot) badge {
	found := func(level doctor.Level) bool {
		return slices.ContainsFunc(now.Findings, func(f doctor.Finding) bool { return f.Level == level && f.Check != doctor.Approvals })
	}
	var unavailable, readOnly, degraded bool
	var lostReads, lostWrites, disabled int // among the keysets that operators have disabled
	for _, k := range now.keysets {
		switch {
		case k.readOnly:
			readOnly = true
		case k.Tolerance.Level == doctor.Fail:
			unavailable = true
		case k.settled:
			disabled++
		case k.withdrawn && k.Reads == fails:
			lostReads++
		case k.withdrawn && k.Writes == fails:
			lostWrites++
		case k.withdrawn, len(k.DisabledOn)+len(k.Absent) > 0:
			degraded = true
		}
	}
	switch {
	case now.Config == nil:
		return badge{doctor.Fail, "Invalid configuration"}
	case now.Status == nil:
		return badge{doctor.Fail, "Node not responding"}
	case unavailable:
		return badge{doctor.Fail, "Keysets unavailable"}
	case readOnly:
		return badge{doctor.Fail, "Cannot encrypt"}
	// What operators have withdrawn is no outage, but the headline must not improve as its requests begin to fail.
	case lostReads > 0:
		return badge{doctor.Warn, "Reads and writes fail for " + count(lostReads, "disabled keyset")}
	case lostWrites > 0:
		return badge{doctor.Warn, "Writes fail for " + count(lostWrites, "disabled keyset")}
	case degraded, found(doctor.Fail):
		return badge{doctor.Warn, "Degraded"}
	case found(doctor.Warn):
		return badge{doctor.Warn, "Serving, with warnings"}
	case slices.ContainsFunc(now.Findings, func(f doctor.Finding) bool { return !f.Due.IsZero() }):
		return badge{notice, "Healthy, but keys are due to be erased"}
	case disabled > 0:
		return badge{notice, "Serving, with " + count(disabled, "keyset") + " disabled"}
	}
	return badge{doctor.OK, "Healthy"}
}
