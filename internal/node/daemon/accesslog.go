package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/node/policy"
)

const (
	// accessFile has the keys and rights that were last logged. The audit log itself cannot serve
	// for that, since its files expire or are moved away.
	accessFile    = "logged-access.json"
	accessVersion = 1
	// maxAccessBytes is above the terms of the largest policy, which has a million values.
	maxAccessBytes = 1 << 30

	// changesPerLine of the longest kind fit the detail of an audit entry.
	changesPerLine = 16
	accessRetry    = 2 * time.Second
)

// An accessCause says how keys or rights came into force.
type accessCause string

const (
	byCommand    accessCause = "by command"
	byFile       accessCause = "by edited file"
	byVersion    accessCause = "by approved file"
	whileStopped accessCause = "found at start"
	initially    accessCause = "initial state"
	delayed      accessCause = "logged late"
)

// loggedAccess is the content of accessFile.
type loggedAccess struct {
	Version int                     `json:"version"`
	Clients map[string]policy.Terms `json:"clients"`
}

// An accessLog writes the changes of clients' keys and rights to the audit log.
type accessLog struct {
	append func(line audit.Line, sync bool) error
	dir    disk.FS
	logged map[string]policy.Terms // nil if unknown
	behind bool                    // the audit log or accessFile lacks a change
}

// load reads what was logged before the start. Without that, record logs everything.
func (a *accessLog) load() error {
	if err := disk.CheckSize(a.dir, accessFile, maxAccessBytes); err != nil {
		return err
	}
	text, err := a.dir.ReadFile(accessFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var stored loggedAccess
	if err := json.Unmarshal(text, &stored); err != nil {
		return err
	}
	if stored.Version != accessVersion {
		return fmt.Errorf("unknown version %d", stored.Version)
	}
	a.logged = stored.Clients
	return nil
}

// record logs how the terms differ from those logged before. The entries are durable before
// accessFile changes, so that a crash repeats them and does not lose them.
func (a *accessLog) record(terms map[string]policy.Terms, cause accessCause) error {
	if a.logged == nil {
		cause = initially
	}
	lines := accessLines(a.logged, terms, cause)
	if len(lines) == 0 && a.logged != nil && !a.behind {
		return nil
	}
	a.behind = true
	for i, line := range lines {
		if err := a.append(line, i == len(lines)-1); err != nil {
			return err
		}
	}
	a.logged = terms
	text, err := json.Marshal(loggedAccess{accessVersion, terms})
	if err != nil {
		return err
	}
	if err := a.dir.WriteFileAtomic(accessFile, text, 0o600); err != nil {
		return err
	}
	a.behind = false
	return nil
}

func accessLines(before, after map[string]policy.Terms, cause accessCause) (lines []audit.Line) {
	clients := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(clients)
	for _, client := range slices.Compact(clients) {
		for some := range slices.Chunk(after[client].ChangesSince(before[client]), changesPerLine) {
			detail := string(cause) + ": " + strings.Join(some, "; ")
			lines = append(lines, audit.Line{Kind: "operator", Op: "access", Client: client, Detail: detail})
		}
	}
	return lines
}

// startAccessLog logs what changed while the node was stopped. It runs before the node serves.
func (d *process) startAccessLog(dir disk.FS) {
	if d.cfg.Audit == nil {
		return
	}
	d.access = &accessLog{append: d.cfg.Audit.Append, dir: dir}
	if !d.cfg.Audit.IsNew() {
		if err := d.access.load(); err != nil {
			d.log.Warn("cannot read "+accessFile+"; all keys and rights are logged again", zap.Error(err))
		}
	}
	d.logAccess(whileStopped)
}

// logAccess logs the changes up to the rules in force. Once the node serves, callers hold reloading.
func (d *process) logAccess(cause accessCause) {
	if d.access == nil {
		return
	}
	err := d.access.record(d.control.Gate.Rules().Terms(), cause)
	if err != nil && cause != delayed {
		d.cfg.Metrics.AuditFailed()
		d.log.Error("keys and rights are in force, but logging them failed; retrying", zap.Error(err))
	}
}

// retryAccessLog logs the changes that took effect while the disk failed, until ctx ends.
func (d *process) retryAccessLog(ctx context.Context) {
	if d.access == nil {
		return
	}
	for ctxio.Sleep(ctx, accessRetry) {
		d.reloading.Lock()
		if d.access.behind {
			d.logAccess(delayed)
		}
		d.reloading.Unlock()
	}
}
