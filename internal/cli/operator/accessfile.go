package operator

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/access"
	"github.com/tae/tae/internal/node/access/rules"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/policy"
)

// CompareFiles returns what next changes against old, and the warnings that need no node. old may be nil.
func CompareFiles(old *access.Document, next access.Document, now time.Time) (changes []policy.Change, warnings []string) {
	noPolicy := new(config.Policy)
	if old == nil {
		return nil, policy.Caveats(new(config.Access), next.Parsed, noPolicy, nil, now)
	}
	warnings = append(policy.Caveats(old.Parsed, next.Parsed, noPolicy, nil, now), policy.LostAuthors(old.Parsed, next.Parsed)...)
	if next.Serial <= old.Serial && next.File != old.File {
		warnings = append(warnings, fmt.Sprintf("serial: is %d, but the old file has %d, so nodes with that version refuse this one; give it the serial %d", next.Serial, old.Serial, old.Serial+1))
	}
	return policy.Difference(old.Parsed, next.Parsed, noPolicy), warnings
}

// versionOf returns the zero value for nil.
func versionOf(v *admin.AccessVersion) rules.Version {
	if v == nil {
		return rules.Version{}
	}
	return rules.Version{Serial: v.Serial, Approvals: v.Approvals, File: v.Hash}
}

// endApproval is the remedy for an unwanted approval with a higher serial. A faulty member can show a
// new one after each attempt.
const endApproval = "to end it, approve the right file with that serial and --skip; if the node's operator never gave it, block the node"

// ExpectAccess fails unless the change to a file is complete, and then names the nodes on which it is not.
func ExpectAccess(s *admin.AccessStatus, file rules.Version) error {
	change := &admin.AccessVersion{Serial: file.Serial, Hash: file.File, Approvals: s.Approvals}
	var obstacles []string
	for _, m := range s.Members {
		switch progress := rules.ProgressOf(file, versionOf(m.InForce), versionOf(m.Waiting)); {
		case m.State == admin.AccessBlocked:
		case progress == rules.Lacking:
			obstacles = append(obstacles, m.Name+" "+m.Lacks(change))
		case progress == rules.Threatened:
			obstacles = append(obstacles, fmt.Sprintf("%s has a waiting approval of version %v: %s", m.Name, m.Waiting, endApproval))
		case m.Name == s.Node && s.Unsaved != "":
			obstacles = append(obstacles, m.Name+" cannot store it")
		}
	}
	if len(obstacles) > 0 {
		return fmt.Errorf("the change to version %v is not complete: %s", change, strings.Join(obstacles, "; "))
	}
	return nil
}

// diverging describes the voters that have a file in force which is neither this node's nor an earlier one.
func diverging(s *admin.AccessStatus, own rules.Version, except config.Hash) (texts []string) {
	for _, m := range s.Members {
		if m.Counts && rules.Diverges(own, versionOf(m.InForce)) && m.InForce.Hash != except {
			texts = append(texts, fmt.Sprintf("%s has version %v in force", m.Name, m.InForce))
		}
	}
	return texts
}

// exportWait bounds the wait for a node that is starting or hangs.
const exportWait = 10 * time.Second

// AskOutdated returns why the version of the node in dir may not be the latest, or "". approvals is its access_approvals.
func AskOutdated(ctx context.Context, dir string, approvals int) string {
	ctx, cancel := context.WithTimeout(ctx, exportWait)
	defer cancel()
	s, err := admin.AskAccess(ctx, dir, AccessWait)
	if err != nil {
		return err.Error()
	}
	return outdated(s, approvals)
}

func outdated(s *admin.AccessStatus, approvals int) string {
	if reason := s.Outdated(); reason != "" {
		return reason
	}
	var silent []string
	for _, m := range s.Members {
		if m.Counts && !m.Responds() {
			silent = append(silent, m.Name)
		}
	}
	if len(silent) >= approvals {
		return strings.Join(silent, ", ") + " do not respond, and may have approved a later version"
	}
	return strings.Join(diverging(s, versionOf(s.Own().InForce), config.Hash{}), "; ")
}
