package node

import (
	"slices"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/node/served"
	"github.com/tae/tae/protocol"
)

func TestJudge(t *testing.T) {
	const encrypt, decrypt, rotate, open = protocol.OpEncrypt, protocol.OpDecrypt, protocol.OpRotate, protocol.OpOpen
	for name, c := range map[string]struct {
		facts facts
		want  verdict
		used  bool
	}{
		"right":                     {facts{op: decrypt, wellFormed: true, hasRight: true}, underPolicy, true},
		"right before grants":       {facts{op: decrypt, wellFormed: true, hasRight: true, hasGrants: true}, underPolicy, true},
		"no right":                  {facts{op: decrypt, wellFormed: true}, underPolicy, false},
		"no right, disabled":        {facts{op: decrypt, wellFormed: true, disabled: true}, underPolicy, false},
		"no right, unchecked":       {facts{op: encrypt, wellFormed: true, unchecked: true}, underPolicy, false},
		"granted decryption":        {facts{op: decrypt, wellFormed: true, hasGrants: true, allGranted: true}, underGrants, true},
		"granted opening":           {facts{op: open, wellFormed: true, hasGrants: true, allGranted: true}, underGrants, true},
		"grants do not encrypt":     {facts{op: encrypt, wellFormed: true, hasGrants: true, allGranted: true}, underPolicy, false},
		"grants do not rotate":      {facts{op: rotate, wellFormed: true, hasGrants: true, allGranted: true}, underPolicy, false},
		"another object":            {facts{op: decrypt, wellFormed: true, hasGrants: true}, refuseUngranted, false},
		"another object, disabled":  {facts{op: decrypt, wellFormed: true, hasGrants: true, disabled: true}, refuseUngranted, false},
		"another object, malformed": {facts{op: decrypt, hasGrants: true}, refuseUngranted, false},
		"malformed":                 {facts{op: encrypt, hasRight: true, disabled: true, unchecked: true}, underPolicy, false},
		"disabled":                  {facts{op: rotate, wellFormed: true, hasRight: true, disabled: true}, refuseDisabled, true},
		"granted, disabled":         {facts{op: open, wellFormed: true, hasGrants: true, allGranted: true, disabled: true}, refuseDisabled, true},
		"disabled before checks":    {facts{op: encrypt, wellFormed: true, hasRight: true, disabled: true, unchecked: true}, refuseDisabled, true},
		"unchecked encryption":      {facts{op: encrypt, wellFormed: true, hasRight: true, unchecked: true}, underFullChecks, true},
		"decryption has no checks":  {facts{op: decrypt, wellFormed: true, hasRight: true, unchecked: true}, underPolicy, true},
	} {
		if got, used := judge(c.facts); got != c.want || used != c.used {
			t.Errorf("%s: got verdict %d and used %v, want %d and %v", name, got, used, c.want, c.used)
		}
	}
}

// Each gate replaces the server's, so each must refuse whoever the policy does not list.
func TestEveryGateAppliesThePolicy(t *testing.T) {
	n, err := nodeWith(t)
	if err != nil {
		t.Fatal(err)
	}
	grantObject(n, writer, 7)
	stranger, member := protocol.Caller{Key: protocol.ClientKey{3}}, protocol.Caller{Key: reader.Key, Node: 1}
	for name, c := range map[string]struct {
		gate     protocol.Gate
		admitted protocol.Caller
	}{
		"decide":          {n.decide, reader},
		"uncheckedGate":   {n.uncheckedGate, reader},
		"certificateGate": {n.certificateGate, reader},
		"grantGate":       {n.grantGate(&Request{Bytes: decryptRequest(7), op: n.operations[protocol.OpDecrypt]}), writer},
	} {
		if refusal := c.gate(c.admitted, "orders", protocol.OpDecrypt, 0); refusal != nil {
			t.Errorf("control: %s refuses: %v", name, refusal)
		}
		for _, items := range []int{0, 1} {
			if c.gate(c.admitted, "payroll", protocol.OpDecrypt, items) == nil {
				t.Errorf("%s admits %d items under another keyset", name, items)
			}
			for _, caller := range []protocol.Caller{stranger, member} {
				if c.gate(caller, "orders", protocol.OpDecrypt, items) == nil {
					t.Errorf("%s admits %d items of %v", name, items, caller)
				}
			}
		}
	}
}

// The wider gates serve only the requests that they were made for.
func TestGatesServeNoOtherRequest(t *testing.T) {
	n, err := nodeWith(t)
	if err != nil {
		t.Fatal(err)
	}
	// The server has no epoch, which it tells only those whom its gate admits.
	const admitted, denied = protocol.CodeUnknownEpoch, protocol.CodeDenied
	cert := &protocol.Certificate{Terms: protocol.Terms{Name: "orders", Suite: protocol.SuiteTAE1}}
	server := protocol.NewServer(1, n.decide, map[protocol.KeysetID]*protocol.ServedKeyset{orders: {Active: &protocol.Epoch{Certificate: cert}}})
	expect := func(what string, req []byte, want protocol.Code) {
		t.Helper()
		r := &Request{From: writer, Bytes: req, Keysets: served.Of(server), Gate: n.gate, op: n.operations.find(req), keeper: n.keeper}
		if got := codeOf(r.op.HandleWithShares(t.Context(), r, server)); got != want {
			t.Errorf("%s: got %v, want %v", what, got, want)
		}
	}
	expect("certificates without a right", protocol.KeysetsRequest("orders", 1), denied)
	expect("decryption without a right", decryptRequest(7), denied)

	creator := map[string]map[string]config.PolicyRights{"writer": {"orders": {Create: true}}}
	n.gate.SetRules(policy.NewRules(n.cfg.Cluster, &config.Policy{Clients: creator}))
	expect("certificates with create", protocol.KeysetsRequest("orders", 1), admitted)
	expect("decryption with create", decryptRequest(7), denied)

	grantObject(n, writer, 7)
	expect("the granted object", decryptRequest(7), admitted)
	expect("another object afterwards", decryptRequest(8), denied)
}

var orders = protocol.KeysetID{1}

// grantObject grants a client the object whose identity starts with id.
func grantObject(n *Node, to protocol.Caller, id byte) {
	name, _ := n.gate.Client(to)
	p := &config.Policy{Clients: n.cfg.Policy.Clients}
	p.GrantObject(config.ObjectGrant{Client: name, Keyset: "orders", Object: config.Hash{id}})
	n.gate.SetRules(policy.NewRules(n.cfg.Cluster, p))
}

// decryptRequest names one object of orders, whose identity starts with id.
func decryptRequest(id byte) []byte {
	head := []byte{1, byte(protocol.OpDecrypt), byte(protocol.SuiteTAE1), byte(protocol.ModeSealed), 0}
	epoch := []byte{0, 1, 0, 1, 0, 0, 0, 0} // with attempt and generation
	quorum, items, identity, tag := []byte{1, 1}, []byte{0, 1}, [32]byte{id}, make([]byte, 16)
	return slices.Concat(head, orders[:], epoch, quorum, items, identity[:], tag)
}
