package serving

import "time"

// CompletionSpread is how much later than one member another may complete an epoch.
const CompletionSpread = 3 * time.Second

// Outdated reports whether a member lacks an epoch or sharing only by a status that was asked for too
// early. Every member has signed it, so that shows no fault. completed is when the asking node completed
// it, or zero if that is not known.
func (m Member) Outdated(asked, completed time.Time) bool {
	lacks := m.Reason == Missing || m.Reason == Waiting || m.Reason == OtherEpoch
	return lacks && !completed.IsZero() && asked.Before(completed.Add(CompletionSpread))
}
