package generated

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/wireop"
	"github.com/tae/tae/protocol"
)

// rightsInHandlers are the rights that operations without a Rule require.
var rightsInHandlers = map[protocol.Op]string{
	wireop.Certificates:   "any",
	wireop.Show:           "`encrypt`, `decrypt`, `rotate`, `write` or `run`",
	wireop.RotationPeriod: "any",
	wireop.DailyLimit:     "`encrypt`",
}

// sharesInKeysets are the operations that package keysets answers with key material of its own.
var sharesInKeysets = map[protocol.Op]string{
	wireop.Exchange: "of a ceremony",
	wireop.Reveal:   "of a ceremony",
	wireop.Repair:   "of a repair",
}

// A Right is one right of a policy.
type Right struct {
	Name   string
	Policy config.PolicyRights
}

// Rights returns each kind of right by itself. Those to compute name these hashes.
func Rights(dataset, formula config.Hash) []Right {
	return []Right{
		{"encrypt", config.PolicyRights{Encrypt: true}},
		{"decrypt", config.PolicyRights{Decrypt: true}},
		{"rotate", config.PolicyRights{Rotate: true}},
		{"create", config.PolicyRights{Create: true}},
		{"write", config.PolicyRights{Compute: &config.ComputeRights{Write: []config.Hash{dataset}}}},
		{"run", config.PolicyRights{Compute: &config.ComputeRights{Run: []config.Hash{formula}}}},
	}
}

// Operations returns the table of a node's operations.
func Operations(t *testing.T, rows []node.Operation) string {
	t.Helper()
	callers := map[node.Callers]string{node.Anyone: "both", node.Clients: "clients", node.Members: "nodes"}
	table := Header("Code", "Operation", "Callers", "Right", "Shares", "Audit entry")
	for _, op := range slices.SortedFunc(slices.Values(rows), func(a, b node.Operation) int { return cmp.Compare(a.Code, b.Code) }) {
		name := wireop.Of(op.Code).Name
		if name == "" {
			t.Errorf("operation %d needs a row in internal/wireop", op.Code)
		}
		shares := cmp.Or(sharesInKeysets[op.Code], "none")
		if op.HandleWithShares != nil {
			shares = "in service"
		}
		table += Row(fmt.Sprint(uint8(op.Code)), name, callers[op.Callers], rightOf(op), shares, auditEntry(op, name))
	}
	return table
}

func rightOf(op node.Operation) string {
	if op.Rule == nil {
		return cmp.Or(rightsInHandlers[op.Code], "none")
	}
	var names []string
	for _, right := range Rights(config.Hash{}, config.Hash{}) {
		if op.Rule.Right(right.Policy, "") {
			names = append(names, code(right.Name))
		}
	}
	return strings.Join(names, " or ")
}

func auditEntry(op node.Operation, name string) string {
	switch {
	case op.Audit != nil:
		entry, _, _ := strings.Cut(name, ",")
		return code(entry)
	case op.LogsDenials():
		return "denials only: " + op.Unaudited
	}
	return "none: " + op.Unaudited
}
