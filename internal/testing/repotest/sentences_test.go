package repotest

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// Releases have stored or sent these texts, and compare them. Rewording one is a breaking change.
func TestFrozenSentences(t *testing.T) {
	read := func(file string) string {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	const holds, state = "internal/node/retire/holds.go", "internal/node/admin/state.go"
	page := read("docs/spec/sentences.md")
	for _, s := range []struct{ file, constant, text string }{
		{holds, "holdCopied", "the node directory was restored, copied, or used by an earlier version"},
		{holds, "holdRestored", "the node was restored from a backup"},
		{holds, "holdRecalled", "epoch %d was recalled"},
		{"internal/node/admin/retirement.go", "HoldCancelled", "cancelled or reopened by the operator"},
		{"internal/node/admin/retirement.go", "HoldDeletionCancelled", "the keyset's deletion was cancelled"},
		{"internal/node/admin/retirement.go", "HoldInterrupted", "the node was restored from a backup during the wait, which may have been cancelled since"},
		{"internal/node/retire/cancellations.go", "doubtCancelled", "the operator has cancelled it"},
		{"internal/cluster/fullchecks/fullchecks.go", "refusalPrefix", "full checks required"},
		{state, "awaitsApproval", "waits for `tae-node keyset accept "},
		{state, "ProposalRefused", "proposal refused: "},
		{state, "NotAutomatic", "its operator must approve: "},
		{state, "Unconfirmed", "this directory was restored or copied"},
		{"internal/node/retire/holds.go", "holdRead", "used by client "},
		{holds, "holdReadAt", " at "},
		{"internal/rotation/queue/worker.go", "timedOut", "the range timed out"},
	} {
		declaration := regexp.MustCompile(`(?m)^(const |\t)` + s.constant + ` += ` + regexp.QuoteMeta(fmt.Sprintf("%q", s.text)) + `$`)
		if !declaration.MatchString(read(s.file)) {
			t.Errorf("%s: %s is no longer %q, which other releases compare", s.file, s.constant, s.text)
		}
		if !strings.Contains(page, "`"+s.text+"`") {
			t.Errorf("the specification does not list %q", s.text)
		}
	}
}
