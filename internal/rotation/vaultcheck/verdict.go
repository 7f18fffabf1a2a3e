package vaultcheck

import "fmt"

// Counts are the totals of a check. An item is a file, an object or a cell, or what could not be divided into those.
type Counts struct {
	Searched    int64 `json:"searched"`     // items
	Values      int64 `json:"values"`       // of Vault's
	NotExamined int64 `json:"not_examined"` // items
	Failed      int64 `json:"failed"`       // items
}

func (c Counts) String() string {
	return fmt.Sprintf("%d items searched, %d of Vault's values found, %d items not examined, %d failed", c.Searched, c.Values, c.NotExamined, c.Failed)
}

// A Verdict says whether the locations still need Vault.
type Verdict string

// The verdicts, in order of precedence. Only Clean passes.
const (
	NeedsVault Verdict = "needs_vault"
	Incomplete Verdict = "incomplete" // an error ended the check, or kept an item from being read
	Unexamined Verdict = "not_examined"
	Clean      Verdict = "clean"
)

// Verdict judges a check. finished is false if an error ended it. allowSkipped accepts the items that were
// not examined, but no failure: the user who accepts some archives has not accepted an outage.
func (c Counts) Verdict(finished, allowSkipped bool) Verdict {
	switch {
	case c.Values > 0:
		return NeedsVault
	case c.Failed > 0 || !finished:
		return Incomplete
	case c.NotExamined > 0 && !allowSkipped:
		return Unexamined
	}
	return Clean
}
