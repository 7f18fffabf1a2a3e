package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/access"
	"github.com/tae/tae/internal/node/access/rules"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/node/policy"
)

const (
	// AccessWait bounds how long a command waits for the other nodes' versions.
	AccessWait = 2 * time.Second
	// spreadWait bounds how long it waits for a version to reach the nodes that respond.
	spreadWait = 10 * time.Second
)

// An AccessReview is what an operator must know before their node signs an access file.
type AccessReview struct {
	Version  *admin.AccessVersion
	Changes  []policy.Change // from the clients and rights in force
	Warnings []string
	Done     bool // the version is in force on this node, or has its approval

	order admin.AccessApproval
}

// ReviewAccess checks an access file for the node in dir, and changes nothing. name is the file's name
// in errors. With dryRun, the node may be stopped or lack access_approvals.
func ReviewAccess(ctx context.Context, dir, name string, raw []byte, dryRun bool) (*AccessReview, error) {
	text, err := config.AccessText(name, raw)
	if err != nil {
		return nil, err
	}
	// A node that has just started may be about to take a later version, so ask it first.
	status, askErr := admin.AskAccess(ctx, dir, AccessWait)
	loaded, err := daemon.Load(dir)
	if err != nil {
		return nil, err
	}
	next, err := access.ParseDocument(name, text, loaded.Settings.AccessApprovals)
	if err != nil {
		return nil, err
	}
	r, err := compareAccess(loaded, next, status, keysetNames(ctx, dir))
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", config.ErrConfig, name, err)
	}
	switch {
	case dryRun && (askErr != nil || status.Approvals == 0):
		return r, nil
	case askErr != nil:
		return nil, askErr
	case status.Approvals == 0 || status.Approvals != next.Approvals:
		return nil, fmt.Errorf("%w: %s; set it to the same number on all nodes, and restart them", config.ErrConfig, describeSetting(status.Approvals))
	}
	check := r.order
	check.DryRun = true
	_, err = admin.ApproveAccess(ctx, dir, check)
	return r, err
}

func describeSetting(running int) string {
	if running == 0 {
		return "the running node has no access_approvals"
	}
	return fmt.Sprintf("the running node has access_approvals: %d, unlike node.yaml", running)
}

// keysetNames returns the keysets of the node in dir, or nil if it is stopped or has none.
func keysetNames(ctx context.Context, dir string) (names []string) {
	if status, err := admin.Status(ctx, dir); err == nil {
		for _, k := range status.Keysets {
			names = append(names, k.Name)
		}
	}
	return names
}

// compareAccess compares next with what is in force. status and keysets may be nil.
func compareAccess(loaded *daemon.Configuration, next access.Document, status *admin.AccessStatus, keysets []string) (*AccessReview, error) {
	inForce, waiting, files := loaded.Access.InForce, loaded.Access.Waiting, loaded.Files
	r := &AccessReview{
		Version: &admin.AccessVersion{Serial: next.Serial, Hash: next.File, Approvals: next.Approvals},
		Done:    next.Version == inForce.Version || next.Version == waiting.Version,
		order:   admin.AccessApproval{File: next.Text, Base: inForce.File},
	}
	if next.Version == inForce.Version {
		return r, nil
	}
	if err := rules.CheckNext(inForce.Version, next.Version); err != nil {
		return nil, err
	}
	for _, m := range files.Cluster.Members {
		if client := ownerOf(next.Parsed, m.Key); client != "" {
			return nil, fmt.Errorf("clients.%s: its key is also the key of node %s; each client needs its own", client, m.Name)
		}
	}
	before := inForce.Parsed
	if before == nil {
		before = config.AccessOf(files.Cluster, files.Policy)
	}
	r.Changes = policy.Difference(before, next.Parsed, files.Policy)
	r.Warnings = policy.Caveats(before, next.Parsed, files.Policy, keysets, time.Now())
	for _, denial := range policy.Denials(next.Parsed, files.Policy) {
		r.Warnings = append(r.Warnings, denial+"; that stays so here, but other nodes may admit it")
	}
	if status != nil {
		r.Warnings = append(r.Warnings, rivals(status, r.Version)...)
	}
	return r, nil
}

func ownerOf(file *config.Access, key config.PublicKey) (client string) {
	for name, c := range file.Clients {
		if slices.Contains(c.AllKeys(), key) {
			return name
		}
	}
	return ""
}

// rivals describes the approvals of other versions with the same serial. They cannot be withdrawn.
func rivals(status *admin.AccessStatus, v *admin.AccessVersion) (warnings []string) {
	for _, other := range status.Waiting() {
		if other.Serial != v.Serial || other.Same(v) {
			continue
		}
		what := "another file"
		if other.Hash == v.Hash {
			what = fmt.Sprintf("this file with access_approvals: %d", other.Approvals)
		}
		warnings = append(warnings, fmt.Sprintf("%s approved %s as version %v, and that does not count for this one, %v; "+
			"once either is in force, check with `tae-node access status` that all nodes have it", strings.Join(other.Signers, ", "), what, other, v))
	}
	return warnings
}

// Approve makes the node in dir sign the reviewed file. It then waits a few seconds for a version
// that has its approvals to reach the nodes that respond, and returns how far it has come.
func (r *AccessReview) Approve(ctx context.Context, dir string) (changed bool, status *admin.AccessStatus, err error) {
	if changed, err = admin.ApproveAccess(ctx, dir, r.order); err != nil {
		return false, nil, err
	}
	spreading, cancel := context.WithTimeout(ctx, spreadWait)
	defer cancel()
	err = Poll(spreading, PollInterval, func() (done bool, err error) {
		if status, err = admin.AskAccess(ctx, dir, AccessWait); err != nil {
			return false, err
		}
		return status.Settled(r.Version), nil
	})
	if errors.Is(err, ErrTimedOut) { // the status says who lacks it
		err = nil
	}
	return changed, status, err
}
