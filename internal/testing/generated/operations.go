package generated

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/protocol"
)

// operationNames are those of the audit log, where an operation has an entry.
var operationNames = map[protocol.Op]string{
	1: "encrypt", 2: "decrypt", 3: "rotate", 4: "open",
	5: "compute-key", 6: "compute-begin", 7: "compute-put", 8: "compute-part", 9: "compute-end", 10: "compute-begin, extended",
	16: "certificates", 17: "status", 18: "show a certificate", 19: "receipt", 20: "capabilities",
	21: "report", 22: "node list", 23: "rotation period", 24: "rights", 25: "daily limit", 26: "required checks",
	27: "review a deletion", 28: "create", 29: "rights under a pattern", 31: "compare keys",
	32: "exchange statements", 33: "reveal", 34: "live certificates", 35: "repair", 36: "decryption counts", 37: "start",
	38: "usage", 39: "dependence", 40: "census of archives", 41: "settled certificates", 47: "compare clients", 48: "access file",
	49: "compare terms",
}

// rightsInHandlers are the rights that operations without a Rule require.
var rightsInHandlers = map[protocol.Op]string{
	16: "any",
	18: "`encrypt`, `decrypt`, `rotate`, `write` or `run`",
	23: "any",
	25: "`encrypt`",
}

// sharesInKeysets are the operations that package keysets answers with key material of its own.
var sharesInKeysets = map[protocol.Op]string{32: "of a ceremony", 33: "of a ceremony", 35: "of a repair"}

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
		name := operationNames[op.Code]
		if name == "" {
			t.Errorf("operation %d needs a name in internal/testing/generated/operations.go", op.Code)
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
