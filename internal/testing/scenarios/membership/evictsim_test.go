//go:build system

package membership

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
	"github.com/tae/tae/taetest"
)

var evictionSeeds = flag.Int("eviction-seeds", 0, "seeds for each row of TestEvictionScenario")

// The ceremonies that the leaver holds up.
const (
	nextEpoch    = "epoch"
	earlierEpoch = "earlier-epoch" // the members abort it, and complete the one after it
	newKeyset    = "keyset"
	refresh      = "refresh"
)

// An evictionRow says what the last of n members withholds.
type evictionRow struct {
	n, threshold int
	suite        protocol.Suite
	ceremony     string
	kind         keygen.Kind
}

func evictionRows() (rows []evictionRow) {
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		ceremonies := []string{nextEpoch, newKeyset}
		kinds := []keygen.Kind{keygen.Commit, keygen.Check, keygen.Certify}
		if suite == protocol.SuiteTAE3 {
			ceremonies = append(ceremonies, refresh)
			kinds = []keygen.Kind{keygen.GroupKeys, keygen.Deals, keygen.Responses, keygen.Justifications, keygen.Check, keygen.Certify}
		}
		for _, ceremony := range ceremonies {
			for _, kind := range kinds {
				rows = append(rows, evictionRow{4, 2, suite, ceremony, kind})
			}
			rows = append(rows, evictionRow{5, 3, suite, ceremony, keygen.Certify})
		}
		rows = append(rows, evictionRow{4, 2, suite, earlierEpoch, keygen.Certify})
	}
	return rows
}

// The leaver withholds one kind of statement, and its abort. It keeps serving clients and
// proposing, and shows what it has to some nodes at some step. Meanwhile a node crashes within a
// write, and restarts. At 3 of 5, a member that stays also claims to hold the certificate.
func TestEvictionScenario(t *testing.T) {
	t.Parallel()
	for index, row := range evictionRows() {
		seeds := 1
		if row.kind == keygen.Certify {
			seeds = testtier.Pick(t, 1, 6)
		}
		for seed := range max(seeds, *evictionSeeds) {
			t.Run(fmt.Sprintf("%dof%d/%v/%s/%v/%d", row.threshold, row.n, row.suite, row.ceremony, row.kind, seed), func(t *testing.T) {
				if row.kind != keygen.Certify && *evictionSeeds == 0 {
					scenarios.SkipIfShort(t)
				}
				if row.suite == protocol.SuiteTAE3 {
					scenarios.SkipIfShort(t)
				}
				synctest.Test(t, func(t *testing.T) {
					e := newEviction(t, row, uint64(seed<<8|index))
					e.holdUp()
					e.check(e.replace())
				})
			})
		}
	}
}

// An eviction is one run of the scenario.
type eviction struct {
	evictionRow
	t      *testing.T
	c      *scenarios.Cluster
	random *rand.Rand

	leaver, newcomer int
	stayers, live    []int // live includes the newcomer
	order            admin.SwapOrder

	deprived atomic.Uint64 // the dprf.Set of nodes from which the leaver withholds
	keyset   string        // of the ceremony
	epoch    uint16
	withheld *protocol.Certificate // the leaver's newest, or nil
	app      *client.Client
	objects  map[string][][]byte // all that clients were given, by keyset
}

func newEviction(t *testing.T, row evictionRow, seed uint64) *eviction {
	e := &eviction{evictionRow: row, t: t, random: rand.New(rand.NewPCG(seed, 0)), leaver: row.n, newcomer: row.n + 1, objects: map[string][][]byte{}}
	for i := 1; i < row.n; i++ {
		e.stayers = append(e.stayers, i)
	}
	e.live = append(slices.Clone(e.stayers), e.newcomer)
	// Clients have rights on the first keyset, and on the one named default.
	e.c = scenarios.NewCluster(t, row.n+1, row.threshold, taetest.WithSeed(seed), scenarios.WithKeyset("first"), taetest.WithMinThreshold(row.threshold),
		taetest.WithMembers(append(slices.Clone(e.stayers), e.leaver)...),
		scenarios.WithState(func(s *clusterstate.State) {
			s.Suite = row.suite
			s.FullChecks = func(int) []string { return []string{"*"} }
		}))
	keys := e.c.Config.MemberKeys()
	e.order = admin.SwapOrder{Swap: admin.Swap{Old: keys[e.leaver-1], New: keys[e.newcomer-1], Proposer: keys[0]}, LeaversGone: true}
	e.app = e.c.Client("app", client.WithTimeout(time.Second))
	e.objects["first"] = [][]byte{scenarios.MustSeal(t, e.app.Keyset("first"))}
	for i := 1; i <= e.c.N; i++ {
		e.intercept(i)
	}
	return e
}

// intercept censors the leaver's exchanges at a node that has just started.
func (e *eviction) intercept(i int) {
	n := e.c.Node(i)
	e.c.Network.AddNode(i, e.c.Config.Members[i-1].Key, func(ctx context.Context, from netsim.Caller, req []byte) []byte {
		exchange := protocol.RequestOp(req) == peer.OpExchange
		if exchange && from.Node == e.leaver {
			req = e.censor(req, i, (*peer.Exchange).Request)
		}
		response := n.Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
		if exchange && i == e.leaver {
			return e.censor(response, from.Node, (*peer.Exchange).Answer)
		}
		return response
	})
}

func (e *eviction) censor(message []byte, to int, encode func(*peer.Exchange) []byte) []byte {
	x, err := peer.ReadExchange(message[2:])
	if err != nil || !dprf.Set(e.deprived.Load()).Has(to) {
		return message
	}
	x.Cert = nil
	if e.ceremony != earlierEpoch || x.ID.Epoch == 2 {
		x.Statements = slices.DeleteFunc(x.Statements, func(s *keygen.Statement) bool {
			return s.Sender == e.leaver && (s.Kind == e.kind || s.Kind == keygen.Abandon)
		})
	}
	return encode(x)
}

// holdUp begins the ceremony, and lets it get as far as the leaver allows.
func (e *eviction) holdUp() {
	before := e.c.Disk(e.leaver).Copy()
	e.deprived.Store(uint64(dprf.SetOf(e.live...)))
	var k node.KeysetInfo
	var err error
	switch e.ceremony {
	case newKeyset:
		k = node.KeysetInfo{Name: "default", Epoch: 1}
		err = e.c.Propose(k.Name)
		time.Sleep(time.Second)
		for _, i := range e.c.Members {
			e.c.Accept(i, k.Name, 1)
		}
	case refresh:
		k, err = e.c.Node(1).Reshare("first", node.NewSharing{})
	default:
		k, err = e.c.Node(1).Rotate("first")
	}
	if err != nil {
		e.t.Fatal(err)
	}
	e.keyset, e.epoch = k.Name, k.Epoch
	time.Sleep(5 * time.Second)
	e.withheld = e.newest(e.leaver, e.keyset)
	if e.ceremony == earlierEpoch {
		e.overtake(before)
	}
}

// overtake makes epoch 3 the active one. The leaver has kept the certificate of epoch 2 aside.
func (e *eviction) overtake(before *disk.Sim) {
	e.c.Stop(e.leaver)
	if _, err := e.c.Node(1).Abort("first"); err != nil {
		e.t.Fatal(err)
	}
	time.Sleep(5 * time.Second)
	e.c.Swap(e.leaver, before)
	e.intercept(e.leaver)
	time.Sleep(5 * time.Second)
	if _, err := e.c.Node(1).Rotate("first"); err != nil {
		e.t.Fatal(err)
	}
	time.Sleep(time.Second)
	for _, i := range e.c.Members {
		e.c.Accept(i, "first", 1)
	}
	if err := e.c.AwaitEpoch(1, "first", 3, time.Minute); err != nil {
		e.t.Fatal(err)
	}
}

// newest returns the newest certificate that a node serves of a keyset, or nil.
func (e *eviction) newest(i int, keyset string) *protocol.Certificate {
	m := node.ControlOf(e.c.Node(i)).Keysets
	for _, id := range m.KeysetIDs() {
		if v, _ := m.View(id); v.Active() != nil && v.Newest.Terms.Name == keyset {
			return v.Newest.Cert
		}
	}
	return nil
}

// show ends the withholding towards a random set of nodes.
func (e *eviction) show() {
	for _, i := range e.live {
		if e.random.IntN(3) > 0 {
			continue
		}
		e.deprived.And(^uint64(dprf.SetOf(i)))
		if e.withheld == nil {
			continue
		}
		e.c.Present(e.t, e.leaver, e.withheld, i)
		if accomplice := e.leaver - 1; e.threshold > 2 && i != accomplice {
			e.c.Present(e.t, accomplice, e.withheld, i)
		}
	}
}

// propose sends a node the leaver's proposal of a next epoch or a refresh.
func (e *eviction) propose(to int) {
	base := e.newest(to, "first")
	if base == nil || base.Position(e.order.Old) == 0 {
		return
	}
	terms := scenarios.NextTerms(base, base.Attempt+uint16(1+e.random.IntN(3)))
	if e.suite == protocol.SuiteTAE1 || e.random.IntN(2) == 0 {
		terms = new(base.Terms)
		terms.Epoch += uint16(1 + e.random.IntN(2))
		terms.Attempt = uint16(1 + e.random.IntN(2))
	}
	e.c.SendProposal(e.t, e.leaver, terms, base, to)
}

// write encrypts by a client, which may fail while the members disagree.
func (e *eviction) write(c *client.Client) {
	if object, err := c.Keyset(e.keyset).Encrypt(e.t.Context(), []byte("m"), nil); err == nil {
		e.objects[e.keyset] = append(e.objects[e.keyset], object)
	}
}

// replace runs the operators' commands, and returns what still remains after many steps. An
// operator repeats the command only if their node has crashed.
func (e *eviction) replace() (remaining map[int]string) {
	const eventful, steps = 24, 600
	showAt := []int{e.random.IntN(eventful / 3), e.random.IntN(eventful)}[e.random.IntN(2):]
	writeAt := e.random.IntN(3 * eventful) // a new client passes on the certificate that the leaver shows it
	victim := e.live[e.random.IntN(len(e.live))]
	e.c.Disk(victim).CrashAfter(e.random.IntN(60))

	remaining = map[int]string{}
	for _, i := range e.live {
		remaining[i] = "not begun"
	}
	begun := map[int]bool{}
	for step := 0; len(remaining) > 0 && step < steps; step++ {
		if slices.Contains(showAt, step) {
			e.show()
			e.write(e.app)
		}
		if step == writeAt {
			e.write(e.c.Client("app", client.WithTimeout(time.Second)))
		}
		e.propose(e.stayers[e.random.IntN(len(e.stayers))])
		if i := e.live[e.random.IntN(len(e.live))]; remaining[i] != "" {
			waiting, err := e.command(i, begun[i])
			begun[i] = err == nil
			switch {
			case err != nil && e.threshold == 2 && !e.c.Disk(i).Crashed():
				e.t.Fatalf("n%d at step %d: %v\n%s", i, step, err, e.states())
			case err != nil:
			case waiting == "":
				delete(remaining, i)
			default:
				remaining[i] = waiting
			}
		}
		// A ceremony takes a few round trips, so most pauses end within one.
		time.Sleep([]time.Duration{200 * time.Microsecond, time.Millisecond, 60 * time.Millisecond, 600 * time.Millisecond}[e.random.IntN(4)])
		if e.c.Disk(victim).Crashed() {
			e.restart(victim)
			begun[victim] = false
			remaining[victim] = "crashed"
		}
	}
	if e.c.Disk(victim).CancelCrash() {
		e.restart(victim)
	}
	return remaining
}

// command makes one step of an operator's `cluster replace`.
func (e *eviction) command(i int, begun bool) (string, error) {
	if !begun {
		if err := swapper(e.c, i).Begin(e.order); err != nil {
			return "", err
		}
	}
	waiting, err := swapper(e.c, i).Advance(e.t.Context(), e.c.Network.Dial(netsim.Caller{Key: e.c.Config.Members[i-1].Key, Node: i}), e.order)
	return strings.Join(waiting, "; "), err
}

func (e *eviction) restart(i int) {
	e.c.Stop(i)
	e.c.ReplaceDisk(i, e.c.Disk(i).Restart(e.random.Uint64()))
	if err := e.c.TryStart(i); err != nil {
		e.t.Fatal(err)
	}
	e.intercept(i)
	e.t.Log("restarted")
}

func (e *eviction) states() (text string) {
	for _, i := range e.live {
		for _, k := range e.c.Node(i).List() {
			text += fmt.Sprintf("n%d: %s version %d epoch %d attempt %d: %.60s %v\n", i, k.Name, k.Version, k.Epoch, k.Attempt, k.State, k.Problems)
		}
	}
	return text
}

// served describes the epochs that a node serves.
func (e *eviction) served(i int) (epochs []string) {
	for _, k := range e.c.Node(i).List() {
		if k.Serving {
			epochs = append(epochs, fmt.Sprint(k.Name, k.Version, k.Epoch, k.Attempt, k.Members, k.Kind == keystate.Active))
		}
	}
	return epochs
}

func (e *eviction) check(remaining map[int]string) {
	finished := len(remaining) == 0
	if !finished && e.threshold == 2 { // otherwise the faulty member that stays has a veto
		e.t.Fatalf("the replacement does not end: %v\n%s", remaining, e.states())
	}
	e.deprived.Store(0)
	if e.withheld != nil {
		e.c.Present(e.t, e.leaver, e.withheld, e.live...)
	}
	time.Sleep(scenarios.ShowEvery)
	e.write(e.app)
	e.c.Stop(e.leaver)
	e.t.Logf("finished: %v; epoch %d is %.7s", finished, e.epoch, e.c.EpochState(1, e.keyset, e.epoch))
	for _, i := range e.live {
		if finished && !slices.Equal(e.served(i), e.served(1)) {
			e.t.Fatalf("n%d and n1 disagree:\n%s", i, e.states())
		}
	}
	reader := e.c.Client("app")
	for keyset, objects := range e.objects {
		for _, object := range objects {
			scenarios.MustOpen(e.t, reader.Keyset(keyset), object, "without the leaver")
		}
	}
	if finished {
		scenarios.MustOpen(e.t, reader.Keyset("first"), scenarios.MustSeal(e.t, e.app.Keyset("first")), "written afterwards")
	}
}
