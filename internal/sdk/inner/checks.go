package inner

// A CheckResult is the outcome of a spot check. The values are labels of metrics.
type CheckResult string

// The results. The last three say why nothing was sent.
const (
	CheckAgreed     CheckResult = "agreed"    // more than t members responded, and all agree
	CheckDisputed   CheckResult = "disputed"  // they disagree
	CheckIncomplete CheckResult = "unchecked" // too few responded, or the epoch has changed
	CheckLimited    CheckResult = "limited"   // the client has a daily limit
	CheckOutdated   CheckResult = "outdated"  // the members are of a release that does not report daily limits
	CheckDenied     CheckResult = "denied"    // the client may not encrypt, or the keyset is disabled
)

// CheckResults lists all results.
var CheckResults = []CheckResult{CheckAgreed, CheckDisputed, CheckIncomplete, CheckLimited, CheckOutdated, CheckDenied}

// CheckCounts is a snapshot of what a client has found.
type CheckCounts struct {
	Results map[CheckResult]uint64
	// Disputes counts disagreements and invalid responses, in any operation and either suite.
	Disputes uint64
	// Disputed names the keysets in whose newest known epoch members have disagreed.
	Disputed []string
}
