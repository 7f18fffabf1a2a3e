package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// quotaWarning is the used part of a quota, in percent, from which TaeKeysetQuotaFilling fires.
const quotaWarning = 80

// quotas warns before sign-ups fail. Like the node, it counts deleted keysets and aborted attempts, but no proposals.
func (r *Report) quotas(policy *config.Policy, own []admin.KeysetInfo) {
	used, counted := map[string]int{}, map[string]bool{}
	for _, k := range own {
		if k.Kind != keystate.Proposed && !counted[k.ID] {
			counted[k.ID] = true
			used[policy.KeysetPattern(k.Name)]++
		}
	}

	const remedy = "if the clients had reason to create them, every operator raises max in policy.yaml, and sends the node SIGHUP; otherwise revoke the right create"
	for _, pattern := range slices.Sorted(maps.Keys(policy.Keysets)) {
		if limit := policy.Keysets[pattern].Max; 100*used[pattern] >= quotaWarning*limit {
			r.warn("quota", remedy, "%d of the %d keysets that %s allows are used, deleted ones included", used[pattern], limit, pattern)
		}
	}
}

// askSettings asks a running node whether node.yaml awaits a restart.
func (r *Report) askSettings(ctx context.Context, dir string) {
	if check, err := admin.CheckFiles(ctx, dir); err == nil { // the check of the process reports a silent node
		r.pendingRestart(check.NotLoaded)
	}
}

// pendingRestart leaves the operators a day to restart the nodes one by one. changed may be nil.
func (r *Report) pendingRestart(changed *admin.ChangedSettings) {
	if changed == nil {
		return
	}
	const text = "node.yaml has differed from the running node in %s since %s"
	names, since := strings.Join(changed.Names, ", "), changed.Since.Format(time.RFC3339)
	if time.Since(changed.Since) < admin.RestartPendingAfter {
		r.ok("settings", text+"; a restart loads it", names, since)
		return
	}
	r.warn("settings", "restart the node while the others serve, as with `systemctl restart tae-node`; SIGHUP does not reload node.yaml", text, names, since)
}
