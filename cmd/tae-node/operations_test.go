package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/creation"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/jobs"
	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/compute/wire"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/generated"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

var (
	someDataset, someFormula = []byte("dataset"), []byte("formula")

	singleRights = generated.Rights(plan.DatasetHash(someDataset), plan.FormulaHash(plan.DatasetHash(someDataset), someFormula))
)

func orFatal(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A fullNode has every operation of tae-node. It is node 1 of 4, and the keyset is of the first three.
// Each right has a client of its name, and client "nothing" has none.
type fullNode struct {
	*node.Node
	cluster  *config.Cluster
	cert     *protocol.Certificate
	log      *audit.Log
	auditDir string
}

func newFullNode(t *testing.T) *fullNode {
	options := []taetest.Option{taetest.WithMembers(1, 2, 3), taetest.WithClient("nothing", taetest.Rights{})}
	rights := &config.Policy{
		Clients: map[string]map[string]config.PolicyRights{},
		Keysets: map[string]config.KeysetTerms{"def*": {Suite: "tae1", Threshold: 2, Max: 10}},
	}
	for _, right := range singleRights {
		options = append(options, taetest.WithClient(right.Name, taetest.Rights{}))
		rights.Clients[right.Name] = map[string]config.PolicyRights{"def*": right.Policy}
	}
	c := taetest.NewCluster(t, 4, 2, options...)
	c.Stop(1)
	state := clusterstate.Of(c)
	sealer, err := store.OpenSealer(c.Disk(1), secret.Copy(clusterstate.Passphrase))
	orFatal(t, err)
	n := &fullNode{cluster: state.Config, auditDir: t.TempDir()}
	n.log, err = audit.Open(n.auditDir, "n1", 0)
	orFatal(t, err)
	t.Cleanup(func() { n.log.Close() })
	n.Node, err = node.New(node.Config{Cluster: state.Config, Policy: rights, Self: 1, Key: state.Nodes[1].Key, Sealer: sealer, Audit: n.log,
		AutoAccept: true, RequireFullChecks: []string{"*"}, Operations: jobs.Operations()})
	orFatal(t, err)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx, c.Network.Dial(netsim.Caller{Key: state.Config.Members[0].Key, Node: 1})) })
	t.Cleanup(func() {
		stop()
		running.Wait()
	})
	time.Sleep(time.Minute) // of simulated time: a node serves once it has asked the others
	certs, err := protocol.ParseKeysetsAnswer(n.Handle(t.Context(), n.client("decrypt"), protocol.KeysetsRequest("default", 0)))
	orFatal(t, err)
	n.cert = certs[0]
	return n
}

func (n *fullNode) client(name string) protocol.Caller {
	return protocol.Caller{Key: protocol.ClientKey(n.cluster.Clients[name])}
}

func TestReferencePagesOfOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		generated.Check(t, "operations.md", "tae-node", generated.Operations(t, node.ControlOf(newFullNode(t).Node).Operations()))
	})
}

// request returns a request that is well-formed as far as a node reads before it checks the right.
func (n *fullNode) request(t *testing.T, op protocol.Op) []byte {
	cert, head := n.cert, []byte{1, byte(op)}
	switch op {
	case protocol.OpEncrypt:
		e, err := protocol.EncryptMessages(cert, new(protocol.Author), make([]protocol.Message, 1))
		orFatal(t, err)
		round, err := e.Round(dprf.SetOf(1, 2, 3), true)
		orFatal(t, err)
		return round.Request(1)
	case protocol.OpDecrypt, protocol.OpRotate, protocol.OpOpen:
		req := slices.Concat(head, []byte{byte(cert.Suite), byte(protocol.ModeSealed), 0}, cert.Keyset[:])
		req = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(req, cert.Epoch), cert.Attempt)
		return append(req, make([]byte, 64)...)
	case wire.OpKey, wire.OpBegin, wire.OpPut, wire.OpPart, wire.OpEnd:
		r := wire.Request{Op: op, Scope: wire.Scope{Keyset: cert.Keyset, Epoch: cert.Epoch, Batch: "b"}, Attempt: cert.Attempt,
			Dataset: someDataset, Formula: someFormula, Piece: make([]byte, he.PieceSize)}
		return r.Encode()
	case protocol.RequestOp(protocol.KeysetsRequest("", 0)):
		return protocol.KeysetsRequest(cert.Name, 0)
	case protocol.OpShow:
		return protocol.ShowRequest(cert)
	case peer.OpRepair:
		return (&peer.RepairRequest{Step: peer.RepairKeys, Cert: cert.Digest(), Index: 2}).Append()
	case creation.Op:
		return creation.Request(creation.Consent, cert.Name)
	case storereport.Op, storereport.OpReview:
		return slices.Concat(head, cert.Keyset[:], []byte{1})
	}
	return slices.Concat(head, cert.Keyset[:])
}

// send returns the code of the response, and the request's line in the audit log, or nil.
func (n *fullNode) send(t *testing.T, from protocol.Caller, op protocol.Op) (protocol.Code, *audit.Line) {
	before, _ := n.log.Head()
	code := protocol.Code(n.Handle(t.Context(), from, n.request(t, op))[1])
	if after, _ := n.log.Head(); after == before {
		return code, nil
	}
	files, err := audit.Files(n.auditDir)
	orFatal(t, err)
	text, err := os.ReadFile(files[len(files)-1])
	orFatal(t, err)
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	line := new(audit.Line)
	orFatal(t, json.Unmarshal(lines[len(lines)-1], line))
	return code, line
}

// A documented is a row of the page.
type documented struct {
	op                    protocol.Op
	callers, right, audit string
}

func readOperations(t *testing.T) (rows []documented) {
	page, err := os.ReadFile("../../docs/reference/operations.md")
	orFatal(t, err)
	for line := range strings.Lines(string(page)) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		if code, err := strconv.ParseUint(cells[0], 10, 8); err == nil {
			rows = append(rows, documented{op: protocol.Op(code), callers: cells[2], right: cells[3], audit: cells[5]})
		}
	}
	return rows
}

// A sender is a caller as the page sees it.
type sender struct {
	protocol.Caller
	kind   string // as in the column of callers; "" if the cluster file does not list it
	right  string // its only one, or ""
	member bool   // of the keyset
}

// expect returns the refusal that the page promises. CodeOK stands for any other response.
func (d documented) expect(s sender) protocol.Code {
	hasRight := s.right != "" && (d.right == "any" || strings.Contains(d.right, "`"+s.right+"`"))
	switch {
	case d.callers != "both" && d.callers != s.kind:
		return protocol.CodeDenied
	case !s.member && (d.op == peer.OpRepair || d.op == peer.OpCounts):
		return protocol.CodeDenied
	case d.op == wire.OpPut || d.op == wire.OpPart: // nobody has a job
		return protocol.CodeMalformed
	case d.right == "none" || hasRight:
		return protocol.CodeOK
	case d.op == storereport.OpPeriod:
		return protocol.CodeUnknownKeyset
	}
	return protocol.CodeDenied
}

// passesChecks reports whether a response shows that the caller was admitted. Most of the requests
// fail afterwards, for their content.
func passesChecks(code protocol.Code) bool {
	return code != protocol.CodeDenied && code != protocol.CodeUnknownKeyset && code != protocol.CodeNotServing
}

// explains reports whether the page predicts a request's line in the audit log, which may be nil.
func (d documented) explains(line *audit.Line, result protocol.Code) bool {
	switch {
	case result == protocol.CodeOK && strings.HasPrefix(d.audit, "`"):
		return line != nil && "`"+line.Op+"`" == d.audit
	case result == protocol.CodeDenied && !strings.HasPrefix(d.audit, "none"):
		return line != nil && line.Result == result.String()
	}
	return line == nil
}

// Every operation is refused to exactly those callers, and is logged exactly as the page says.
func TestOperationsFollowTheirTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, rows := newFullNode(t), readOperations(t)
		if got, want := len(rows), len(node.ControlOf(n.Node).Operations()); got != want {
			t.Fatalf("got %d rows on the page, want %d", got, want)
		}
		unlisted := protocol.ClientKey(bytes.Repeat([]byte{9}, ed25519.PublicKeySize))
		senders := map[string]sender{
			"a client without rights":         {Caller: n.client("nothing"), kind: "clients"},
			"a removed client":                {Caller: protocol.Caller{Key: unlisted}},
			"a removed node":                  {Caller: protocol.Caller{Key: unlisted, Node: 5}},
			"a member":                        {Caller: protocol.Caller{Key: protocol.ClientKey(n.cluster.Members[1].Key), Node: 2}, kind: "nodes", member: true},
			"a node that is not a member":     {Caller: protocol.Caller{Key: protocol.ClientKey(n.cluster.Members[3].Key), Node: 4}, kind: "nodes"},
			"a node with the key of a client": {Caller: protocol.Caller{Key: n.client("decrypt").Key, Node: 5}},
		}
		for _, right := range singleRights {
			senders["a client with "+right.Name] = sender{Caller: n.client(right.Name), kind: "clients", right: right.Name}
		}
		for _, row := range rows {
			for name, s := range senders {
				want := row.expect(s)
				got, line := n.send(t, s.Caller, row.op)
				if passesChecks(got) && want == protocol.CodeOK {
					got = protocol.CodeOK
				}
				if got != want {
					t.Errorf("operation %d from %s: got %v, want %v", row.op, name, got, want)
				}
				if !row.explains(line, want) {
					t.Errorf("operation %d from %s: got the audit line %+v, but the page says %s", row.op, name, line, row.audit)
				}
			}
		}
	})
}
