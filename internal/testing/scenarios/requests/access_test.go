//go:build system

package requests

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/access"
	"github.com/tae/tae/internal/node/access/rules"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// settled is long enough for every node to have asked all others twice.
const settled = 12 * time.Second

// An accessCluster has access_approvals: 2, and the clients app and thief. Its nodes' own files
// give both all rights.
type accessCluster struct {
	*scenarios.Cluster
	t *testing.T
}

func withApprovals(count func(node int) int) taetest.Option {
	return scenarios.WithState(func(s *clusterstate.State) { s.AccessApprovals = count })
}

func newAccessCluster(t *testing.T, n, threshold int, opts ...taetest.Option) accessCluster {
	all := taetest.Rights{Encrypt: true, Decrypt: true, Rotate: true}
	opts = append([]taetest.Option{taetest.WithClient("app", all), taetest.WithClient("thief", all), withApprovals(func(int) int { return 2 })}, opts...)
	c := accessCluster{scenarios.NewCluster(t, n, threshold, opts...), t}
	time.Sleep(time.Second)
	return c
}

func (c accessCluster) keeper(i int) *access.Keeper { return node.ControlOf(c.Node(i)).Access }

// file returns an access file that gives these clients all rights.
func (c accessCluster) file(serial uint64, clients ...string) string {
	text := fmt.Sprintf("version: 1\nserial: %d\nclients:\n", serial)
	for _, name := range clients {
		text += config.AccessEntry(name, c.Config.Clients[name], `"*"`)
	}
	return text
}

func (c accessCluster) dial(i int) peer.Transport {
	return c.Network.Dial(netsim.Caller{Key: c.Config.Members[i-1].Key, Node: i})
}

func (c accessCluster) tryApprove(i int, file string) error {
	_, err := c.keeper(i).Approve(c.t.Context(), c.dial(i), admin.AccessApproval{File: file, Base: c.keeper(i).InForce().File})
	return err
}

func (c accessCluster) approve(file string, nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		if err := c.tryApprove(i, file); err != nil {
			c.t.Fatalf("n%d: %v", i, err)
		}
	}
	time.Sleep(time.Second)
}

func (c accessCluster) wantSerial(want uint64, nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		if got := c.keeper(i).InForce().Serial; got != want {
			c.t.Fatalf("n%d: got version %d, want %d", i, got, want)
		}
	}
}

// admits reports whether a node would use its share of the keyset for a client now.
func (c accessCluster) admits(i int, client string) bool {
	caller := protocol.Caller{Key: protocol.ClientKey(c.Config.Clients[client])}
	control := node.ControlOf(c.Node(i))
	response := c.Node(i).Handle(c.t.Context(), caller, []byte{peer.Version, byte(protocol.OpDecrypt)})
	return protocol.Code(response[1]) != protocol.CodeNotServing && control.Gate.Decide(caller, "default", "", policy.Decrypt, 1) == nil
}

// sign returns a version with the signatures of nodes, as whoever has their keys can make it. The file
// need not be valid.
func (c accessCluster) sign(serial uint64, file string, nodes ...int) rules.Signed {
	v := rules.Signed{Version: rules.Version{Serial: serial, Approvals: 2, File: rules.HashFile(file)}}
	for _, i := range nodes {
		v.Signatures = append(v.Signatures, rules.Sign(c.Nodes[i].Key, c.Config.Name, v.Version))
	}
	return v
}

// A liar answers about the access file in a node's place. In all else the node is honest.
type liar struct {
	mu     sync.Mutex
	report func(asker int) rules.Report
	files  map[[32]byte]string
}

func (c accessCluster) corrupt(i int) *liar {
	l := &liar{files: map[[32]byte]string{}, report: func(int) rules.Report { return rules.Report{} }}
	n := c.Node(i)
	c.Network.AddNode(i, c.Config.Members[i-1].Key, func(ctx context.Context, from netsim.Caller, req []byte) []byte {
		if protocol.RequestOp(req) != access.Op {
			return n.Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if len(req) > 3 {
			return peer.OK([]byte(l.files[[32]byte(req[3:])]))
		}
		return peer.OK(access.EncodeReport(l.report(from.Node)))
	})
	return l
}

// claim makes the liar report a version in force.
func (l *liar) claim(v rules.Signed, file string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.files[v.File] = file
	l.report = func(int) rules.Report { return rules.Report{InForce: v, Serving: true, Required: 2} }
}

// game plays once with the rule, where the adversary must lose, and once with the control.
func game(t *testing.T, wins func(t *testing.T, control bool) bool) {
	t.Parallel()
	for _, control := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			if got := wins(t, control); got != control {
				t.Errorf("with control %v: the adversary wins: %v", control, got)
			}
		})
	}
}

func TestAccessFileReachesAllNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newAccessCluster(t, 4, 2, taetest.WithFullChecks())
		app := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, app)
		c.approve(c.file(1, "app"), 1)
		time.Sleep(settled)
		c.wantSerial(0, 1, 2, 3, 4)
		scenarios.MustOpen(t, c.Client("thief").Keyset("default"), object, "with one approval")

		c.Stop(1) // the approval is stored
		c.Start(1)
		time.Sleep(time.Second)
		c.approve(c.file(1, "app"), 3, 3)
		c.wantSerial(1, 1, 2, 3, 4)
		scenarios.MustOpen(t, app, scenarios.MustSeal(t, app), "under version 1")
		if _, err := c.Client("thief").Keyset("default").Decrypt(t.Context(), object, nil); err == nil {
			t.Error("a removed client decrypts")
		}
		for _, stale := range []string{c.file(1, "app", "thief"), c.file(3, "app", "thief")} {
			if err := c.tryApprove(2, stale); !errors.Is(err, admin.ErrUsage) {
				t.Errorf("got %v, want a refusal of the serial", err)
			}
		}
		if _, err := c.keeper(2).Approve(t.Context(), c.dial(2), admin.AccessApproval{File: c.file(2, "app")}); !errors.Is(err, access.ErrOvertaken) {
			t.Errorf("got %v, want a refusal of the base", err)
		}
	})
}

// The thief wins if n4, which was down during the revocation, admits it at any time after its
// start. In the control, the others respond only after its wait at start.
func TestGameReturningNodeAdmitsRemovedKey(t *testing.T) {
	game(t, func(t *testing.T, control bool) (wins bool) {
		c := newAccessCluster(t, 4, 2)
		c.Stop(4)
		c.approve(c.file(1, "app", "thief"), 1, 2)
		c.approve(c.file(2, "app"), 2, 3)
		c.Network.SetFaults(netsim.Faults{Latency: map[bool]time.Duration{false: 200 * time.Millisecond, true: 2 * time.Second}[control]})
		if err := c.TryStart(4); err != nil {
			t.Fatal(err)
		}
		for range 300 {
			wins = wins || c.admits(4, "thief")
			time.Sleep(50 * time.Millisecond)
		}
		if !c.admits(4, "app") {
			t.Error("n4 does not serve")
		}
		return wins
	})
}

// n4 and the spare n5 win if n1 takes their version. In the control, n5 has a share.
func TestGameSpareHelpsForgeVersion(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		members := []int{1, 2, 3, 4}
		if control {
			members = append(members, 5)
		}
		c := newAccessCluster(t, 5, 2, taetest.WithMembers(members...))
		c.approve(c.file(1, "app"), 1, 2)
		forged := c.file(2, "thief")
		c.corrupt(4).claim(c.sign(2, forged, 4, 5), forged)
		c.corrupt(5).claim(c.sign(2, forged, 4, 5), forged)
		time.Sleep(settled)
		return c.admits(1, "thief")
	})
}

// The spare n5 has no keyset, so n4 and the spare n6 can give it their version. They win if n5 keeps
// that after it has replaced n3. In the control, its operator overrides the confirmation.
func TestGameMisledSpareJoins(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		c := newAccessCluster(t, 6, 2, taetest.WithMembers(1, 2, 3, 4))
		c.approve(c.file(1, "app"), 1, 2)
		forged := c.file(99, "thief")
		c.corrupt(4).claim(c.sign(99, forged, 4, 6), forged)
		time.Sleep(settled)
		c.wantSerial(99, 5)
		if err := c.tryApprove(6, c.file(100, "app")); err == nil || !strings.Contains(err.Error(), "no share") {
			t.Errorf("got %v, want a refusal of the spare's approval", err)
		}
		c.Stop(3)
		if control {
			c.corrupt(2) // so that n5 keeps waiting
			time.Sleep(settled)
		}
		c.Replace(t, 1, 3, 5, 2, 4, 5)
		time.Sleep(settled)
		if control {
			if _, err := c.Node(5).Serve("default"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(settled)
		} else if c.wantSerial(1, 5); !c.admits(5, "app") {
			t.Error("n5 does not serve")
		}
		c.wantSerial(1, 1) // even then, n5 does not vouch for the version
		return c.admits(5, "thief")
	})
}

// n4 wins if it completes an approval that n1 has abandoned. In the control, nobody has blocked it.
func TestGameBlockedNodeCompletesVersion(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		c := newAccessCluster(t, 4, 2)
		c.approve(c.file(1, "app"), 1, 4)
		for i := 1; i <= 3 && !control; i++ {
			if err := node.ControlOf(c.Node(i)).Keysets.Block(c.Config.Members[3].Key); err != nil {
				t.Fatal(err)
			}
		}
		c.Stop(3) // a version stays in force without its signer
		c.Start(3)
		mistake := c.file(2, "app", "thief")
		c.approve(mistake, 1)
		c.corrupt(4).claim(c.sign(2, mistake, 4), mistake)
		time.Sleep(settled)
		if !c.admits(3, "app") {
			t.Error("n3 does not serve")
		}
		return c.admits(2, "thief")
	})
}

// Blocking a signer strands nobody, since two reports count as two signatures do.
func TestVersionOutlivesItsSigner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newAccessCluster(t, 4, 2)
		if err := node.ControlOf(c.Node(3)).Keysets.Block(c.Config.Members[3].Key); err != nil {
			t.Fatal(err)
		}
		c.Stop(3)
		c.approve(c.file(1, "app"), 1, 4)
		c.Stop(4)
		c.Start(3)
		c.wantSerial(1, 3)
	})
}

// n1 is restored from before a revocation, while n2 and n3 are down. n4 wins if n1 admits the thief,
// by its old version or by a rival of the revocation. In the control, n1 starts from its own disk,
// which has missed the revocation.
func TestGameRestoredNodeAdmitsRemovedKey(t *testing.T) {
	game(t, func(t *testing.T, control bool) (wins bool) {
		c := newAccessCluster(t, 4, 2)
		c.approve(c.file(1, "app", "thief"), 1, 2)
		abandoned := c.file(2, "thief", "app")
		c.approve(abandoned, 2)
		c.Stop(1)
		if !control {
			c.ReplaceDisk(1, c.Disk(1).Copy())
		}
		c.approve(c.file(2, "app"), 2, 3)
		c.corrupt(4).claim(c.sign(2, abandoned, 2, 4), abandoned)
		c.Stop(2)
		c.Stop(3)
		for range 2 { // a restart does not end the wait, even if the keysets have ended theirs
			c.Stop(1)
			c.Start(1)
			time.Sleep(settled)
			wins = wins || c.admits(1, "thief")
			markOwn(t, c, 1)
		}
		c.Start(2)
		c.Start(3)
		time.Sleep(settled)
		if !c.admits(1, "app") {
			t.Error("n1 does not serve")
		}
		return wins || c.admits(1, "thief")
	})
}

// markOwn makes a node's directory look like its own, as the confirmation of its keysets does.
func markOwn(t *testing.T, c accessCluster, i int) {
	sealer, err := store.OpenSealer(c.Disk(i), secret.Copy(clusterstate.Passphrase))
	if err == nil {
		err = store.Mark(sealer)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestAllNodesWaitForEachOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newAccessCluster(t, 4, 2, taetest.WithStrictStart())
		c.approve(c.file(1, "app", "thief"), 1, 2)
		c.Stop(4)
		c.approve(c.file(2, "app"), 1, 2)
		for i := 1; i <= 3; i++ {
			c.Stop(i)
		}
		for i := 4; i >= 2; i-- {
			c.Start(i)
		}
		time.Sleep(settled)
		if problems := fmt.Sprint(c.Node(4).Problems()); c.admits(4, "app") || !strings.Contains(problems, "confirm its clients and rights") {
			t.Errorf("n4 serves before n1 is back, or does not say why not: %s", problems)
		}
		c.Start(1)
		time.Sleep(settled)
		c.wantSerial(2, 1, 2, 3, 4)
		for i := 1; i <= 4; i++ {
			if !c.admits(i, "app") {
				t.Errorf("n%d does not serve", i)
			}
		}
	})
}

// Two members cannot decrypt a keyset with threshold 3. They win if their version lets the thief do
// so. In the control, the threshold is 2.
func TestGameVersionOpensHigherThreshold(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		c := newAccessCluster(t, 4, map[bool]int{false: 3, true: 2}[control])
		object := scenarios.MustSeal(t, c.Client("app").Keyset("default"))
		forged := c.file(1, "thief")
		if err := c.tryApprove(1, forged); (err == nil) != control {
			t.Errorf("got %v from an approval", err)
		}
		c.corrupt(4).claim(c.sign(1, forged, 3, 4), forged)
		time.Sleep(settled)
		c.wantSerial(1, 1, 2)
		_, err := c.Client("thief").Keyset("default").Decrypt(t.Context(), object, nil)
		return err == nil
	})
}

func TestThresholdAboveApprovalsIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newAccessCluster(t, 4, 2, taetest.WithTAE3())
		c.approve(c.file(1, "app"), 1, 2)
		_, created := c.Node(1).Create(node.NewKeyset{Name: "high", Suite: protocol.SuiteTAE3, Threshold: 3, Modes: []string{"sealed"}})
		_, reshared := c.Node(1).Reshare("default", node.NewSharing{Threshold: 3})
		for _, err := range []error{created, reshared} {
			if err == nil || !strings.Contains(err.Error(), "set access_approvals to 3") {
				t.Errorf("got %v, want a refusal with the remedy", err)
			}
		}
		c.Rotate("default")
	})
}

// The approvers win if n3 admits a key that its operator has denied, here under a new name.
func TestGameVersionReadmitsDeniedKey(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		c := newAccessCluster(t, 4, 2)
		if gate := node.ControlOf(c.Node(3)).Gate; !control {
			files := gate.Rules().Files
			files.Policy = &config.Policy{DeniedKeys: []config.PublicKey{c.Config.Clients["thief"]}}
			gate.SetRules(files.Under(gate.Rules().Approved))
		}
		c.approve(strings.Replace(c.file(1, "app", "thief"), "thief:", "helper:", 1), 1, 2)
		c.wantSerial(1, 3)
		return c.admits(3, "thief")
	})
}

// Nodes of a later release approve a file with a restriction. The thief wins if n1 applies the rest.
func TestGameUnknownRestrictionIsDropped(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		c := newAccessCluster(t, 4, 2)
		c.approve(c.file(1, "app"), 1, 2)
		later := c.file(2, "app", "thief")
		if !control {
			later += "    only_from: office\n"
		}
		c.corrupt(4).claim(c.sign(2, later, 3, 4), later)
		time.Sleep(settled)
		status := c.keeper(2).Status(t.Context(), c.Network.Dial(netsim.Caller{Key: c.Config.Members[1].Key, Node: 2}))
		if refused := status.Members[0].Refused == 2; refused == control {
			t.Errorf("got %+v as the status of n1", status.Members[0])
		}
		return c.admits(1, "thief")
	})
}

// n4 wins if it brings back a version after n1 has left it. In the control, n1 forgets the serial.
func TestGameReplayAfterLeaving(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		c := newAccessCluster(t, 4, 2)
		first := c.file(1, "thief")
		c.approve(first, 1, 2)
		c.approve(c.file(2, "app"), 1, 2)
		c.corrupt(4).claim(c.sign(1, first, 1, 2), first)
		c.Stop(2)
		c.Stop(3)
		time.Sleep(settled)
		if err := c.keeper(1).Leave(c.keeper(1).InForce().File); err != nil {
			t.Fatal(err)
		}
		c.Stop(1)
		if control {
			if err := c.Disk(1).Remove(access.File); err != nil {
				t.Fatal(err)
			}
		}
		c.Start(1)
		time.Sleep(settled)
		return c.keeper(1).InForce().HasFile()
	})
}

// A node that ignored its version would go by files that may list removed clients.
func TestVersionWithoutSettingStopsNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newAccessCluster(t, 4, 2)
		c.approve(c.file(1, "app"), 1, 2)
		c.Stop(1)
		c.AccessApprovals = nil
		if err := c.TryStart(1); !errors.Is(err, config.ErrConfig) {
			t.Errorf("got %v, want a refusal to start", err)
		}
	})
}

func TestVersionAppliesOnFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newAccessCluster(t, 4, 2)
		reported := func() admin.AccessMember {
			return c.keeper(1).Status(t.Context(), c.Network.Dial(netsim.Caller{Key: c.Config.Members[0].Key, Node: 1})).Members[3]
		}
		c.Disk(4).SetCapacity(1)
		if err := c.tryApprove(4, c.file(1, "app")); err == nil {
			t.Error("an approval that is not stored succeeds")
		}
		c.approve(c.file(1, "app"), 1, 2)
		if m := reported(); c.admits(4, "thief") || !c.admits(4, "app") || m.InForce != nil || m.State != admin.AccessNotServing {
			t.Errorf("n4 does not apply the version, or reports it: %+v", m)
		}
		c.Disk(4).SetCapacity(1 << 30)
		time.Sleep(settled)
		if m := reported(); m.InForce == nil || m.State != admin.AccessServing {
			t.Errorf("got %+v, want the stored version", m)
		}
	})
}
