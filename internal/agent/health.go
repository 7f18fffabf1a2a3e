package agent

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// healthAge is how long an answer about health is given again: it needs no token, and must
// not let anybody make the agent ask the nodes as often as he likes.
const healthAge = 2 * time.Second

// healthWait bounds one check. Each of its rounds may wait a second for a hung node.
const healthWait = 4 * time.Second

// quickWait is the part of healthWait for passesQuickly.
const quickWait = 800 * time.Millisecond

type health struct {
	mu       sync.Mutex
	until    time.Time
	sealed   bool
	gaps     map[string]string // by keyset, as last logged
	examples map[string]string // by pattern, the keyset that was last found usable
}

// healthStatus answers 200 or, without a quorum, 503 as a sealed server does. The query may
// ask for other codes.
func (a *Agent) healthStatus(r *http.Request) (int, document) {
	sealed := a.sealed(r.Context())
	code, param := http.StatusOK, "activecode"
	if sealed {
		code, param = http.StatusServiceUnavailable, "sealedcode"
	}
	if c, err := strconv.Atoi(r.URL.Query().Get(param)); err == nil && c >= 200 && c <= 599 {
		code = c
	}
	response := document{"initialized": true, "sealed": sealed, "server_time_utc": time.Now().Unix(), "version": a.cfg.Version,
		"standby": false, "performance_standby": false, "enterprise": false, "cluster_name": "", "cluster_id": "",
		"replication_performance_mode": "disabled", "replication_dr_mode": "disabled", "replication_primary_canary_age_ms": 0,
		"echo_duration_ms": 0, "clock_skew_ms": 0}
	if a.cfg.LogDropped != nil {
		response["log_lines_dropped"] = a.cfg.LogDropped()
	}
	return code, response
}

// sealed reports whether requests would fail. The reason goes to the log only, since health
// needs no token.
func (a *Agent) sealed(ctx context.Context) bool {
	h := &a.health
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Now().Before(h.until) {
		return h.sealed
	}
	// Who asks may hang up; the answer is for those who come later too.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healthWait)
	defer cancel()
	var err error
	if !a.passesQuickly(ctx) {
		err = a.check(ctx, false)
	}
	switch {
	case err != nil && !h.sealed:
		a.log.Warn("unhealthy; see `tae-client doctor`", "error", err)
	case err == nil && h.sealed:
		a.log.Info("healthy again")
	}
	h.sealed, h.until = err != nil, time.Now().Add(healthAge)
	return h.sealed
}

// passesQuickly reports whether the fastest nodes suffice, so that a hung one delays no probe.
func (a *Agent) passesQuickly(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, quickWait)
	defer cancel()
	return a.check(ctx, true) == nil && ctx.Err() == nil
}
