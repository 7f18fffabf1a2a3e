package doctor

import (
	"errors"
	"io/fs"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/audit/shipping"
)

// auditTrail says how far back the log goes, and what of it is not shipped.
func (r *Report) auditTrail(cfg *config.Node) {
	if cfg.Audit.Off {
		return
	}
	status, err := shipping.ReadStatus(cfg.Audit.Dir)
	switch {
	case errors.Is(err, fs.ErrNotExist): // record has said so
	case err != nil:
		r.warn("audit trail", "see the error, and run this command as the node's user", "%v", err)
	default:
		r.auditShipping(status, time.Now())
	}
}

func (r *Report) auditShipping(s shipping.Status, now time.Time) {
	const check, journal = "audit shipping", "read `journalctl -u tae-audit-ship`"
	const lost = journal + "; if retention was faster than shipping, raise audit.retain_bytes"
	if !s.Oldest.IsZero() {
		r.ok("audit trail", "the oldest entry on this node is from %s", s.Oldest.Format(time.RFC3339))
	}
	if !s.SetUp {
		return
	}
	switch lag := s.Lag(now); {
	case lag > shipping.MaxLag:
		r.warn(check, journal+", and check that its timer runs", "the entries since %s are not shipped", s.Unshipped.Format(time.RFC3339))
	case s.HasGap(now):
	case s.Unshipped.IsZero():
		r.ok(check, "all entries are shipped, up to line %d", s.Shipped)
	default:
		r.ok(check, "only the entries of the last %v are not shipped yet", lag.Round(time.Second))
	}
	if s.Break != nil {
		r.warn(check, lost, "%v", s.Break)
	} else if s.HasGap(now) {
		r.warn(check, lost, "the shipment at %s found that entries were deleted or changed", s.Broken.Format(time.RFC3339))
	}
}
