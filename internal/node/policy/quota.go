package policy

import (
	"fmt"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/creation"
	"github.com/tae/tae/protocol"
)

// consentPause is how long a client should wait while consents take up the rest of a quota.
const consentPause = 10 * time.Second

// QuotaUse counts the keysets under one pattern of a policy.
type QuotaUse struct {
	Total    int
	Today    int // those that began since StartOfDay
	Consents int // to further ones
}

// StartOfDay returns the beginning of the UTC day that per_day counts.
func StartOfDay(now time.Time) time.Time { return now.Truncate(24 * time.Hour) }

// CheckQuota returns why a node consents to no further keyset under a pattern, or nil.
func CheckQuota(pattern string, terms config.KeysetTerms, use QuotaUse, now time.Time) *protocol.Refusal {
	if use.Total >= terms.Max {
		return &protocol.Refusal{Code: creation.CodeMax,
			Text: fmt.Sprintf("%s has reached max: %d, which counts deleted keysets too; the operator can raise it in policy.yaml", pattern, terms.Max)}
	}
	if use.Today >= terms.PerDay {
		wait := StartOfDay(now).Add(24 * time.Hour).Sub(now)
		return &protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: uint32(wait.Milliseconds()),
			Text: fmt.Sprintf("%s has reached per_day: %d; the operator can raise it in policy.yaml", pattern, terms.PerDay)}
	}
	if use.Total+use.Consents >= terms.Max || use.Today+use.Consents >= terms.PerDay {
		return &protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: uint32(consentPause.Milliseconds()),
			Text: fmt.Sprintf("the rest of the quota of %s is reserved, for up to ten minutes, for %d names that were requested and not yet created", pattern, use.Consents)}
	}
	return nil
}
