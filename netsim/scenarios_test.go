package netsim_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// Scenarios are whole clusters under clients at work, operators who act, and faults, all
// drawn from a seed. What must hold is checked after every step and at the end:
//
//   - no decryption returns another plaintext, and nothing that was altered decrypts;
//   - every node has at most one active epoch of a keyset;
//   - honest nodes never seem to disagree;
//   - every error says of what kind it is;
//   - operations succeed while enough nodes are there to serve them, where the scenario
//     says so;
//   - when everything is well again, all nodes serve the same epoch, and every object that
//     was acknowledged decrypts, but those of epochs that were destroyed.
//
// A run is repeated with -seed N -seeds 1.

var (
	seeds     = flag.Int("seeds", 0, "seeds of each scenario; default 1, in the long tier 12 of tae1")
	firstSeed = flag.Uint64("seed", 1, "the first seed")
)

// A scenario is what may happen.
type scenario struct {
	name  string
	n, t  int
	tae3  bool
	net   netsim.Faults // of all messages, while faults last
	kinds []fault       // what befalls nodes, at most n-t at a time
	acts  []act         // what operators do
	liars int           // nodes that lie to clients, at most t-1
	sure  bool          // operations must succeed all the same
	spare bool          // there is one node more, no member at first

	checks client.Checks // "": the default

	epochs uint16 // live before the faults begin, if more than one
}

// nodes is how many there are.
func (s *scenario) nodes() int {
	if s.spare {
		return s.n + 1
	}
	return s.n
}

var lossy = netsim.Faults{Latency: 2 * time.Millisecond, Jitter: 20 * time.Millisecond, LoseRequest: 0.02, LoseAnswer: 0.02, Duplicate: 0.05}

// corrupt has faults that an authenticated transport prevents. TAE3 detects them. In TAE1
// they are like the answers of a lying node, which only a comparison detects.
var corrupt = netsim.Faults{Latency: 2 * time.Millisecond, Jitter: 20 * time.Millisecond, LoseRequest: 0.02, LoseAnswer: 0.02, Duplicate: 0.05, CorruptRequest: 0.01, CorruptAnswer: 0.01}
var steady = netsim.Faults{Latency: time.Millisecond, Jitter: 3 * time.Millisecond}

var scenarios = []scenario{
	{name: "crashes", n: 3, t: 2, net: steady, kinds: []fault{crash, torn}, sure: true, checks: client.ChecksNone}, // up to n-t are down
	{name: "crashes-tae3", n: 3, t: 2, tae3: true, net: steady, kinds: []fault{crash, torn}, sure: true},
	{name: "network", n: 5, t: 3, net: lossy, kinds: []fault{partition, slow, oneWay}, acts: []act{replace}, spare: true},
	{name: "liars", n: 5, t: 3, net: steady, liars: 2},
	{name: "liars-tae3", n: 5, t: 3, tae3: true, net: steady, liars: 2, sure: true},
	{name: "epochs", n: 4, t: 2, net: steady, kinds: []fault{crash, torn, clock}, acts: []act{rotate, move, destroy, abort}},
	{name: "epochs-tae3", n: 4, t: 2, tae3: true, net: steady, kinds: []fault{crash, torn}, acts: []act{rotate, move, destroy, abort}},
	{name: "rotations", n: 3, t: 2, net: steady, acts: []act{rotate, move}, sure: true},
	{name: "refresh", n: 4, t: 2, tae3: true, net: steady, kinds: []fault{crash, torn, partition, lost}, acts: []act{refresh, abort}},
	{name: "reshare", n: 4, t: 2, tae3: true, net: lossy, kinds: []fault{crash, torn, partition, full}, acts: []act{reshare, reshare, rotate, destroy, abort}, spare: true, epochs: 3},
	{name: "disks", n: 4, t: 2, net: steady, kinds: []fault{full, torn, lost}, acts: []act{rotate, move, destroy, replace}, spare: true},
	{name: "everything", n: 5, t: 2, net: lossy, kinds: []fault{crash, torn, partition, slow, oneWay, full, clock}, acts: []act{rotate, move, destroy, abort}, liars: 1},
	{name: "everything-tae3", n: 5, t: 3, tae3: true, net: corrupt, kinds: []fault{crash, torn, partition, slow, oneWay, full, clock}, acts: []act{rotate, refresh, move, destroy, abort}, liars: 1},
}

// A seed determines the cluster, two clients' workloads, operator actions and faults. Operators apply
// the remedies that a node's status suggests. A run fails if the scenario's intended faults never
// occur, or if any of these invariants is violated:
//
//   - No decryption returns a wrong plaintext, and no modified object decrypts, unless a Byzantine
//     node undoes the change (spec 15.1).
//   - Each node has one active epoch, and all nodes converge once faults stop.
//   - Every error is typed.
//   - Every acknowledged object decrypts, unless operators destroyed its epoch.
func TestScenarios(t *testing.T) {
	testtier.Slow(t)
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			if s.tae3 && s.name != "everything-tae3" && *seeds == 0 && (testtier.Sampling(t) || testing.Short()) {
				t.Skip("not in the sample") // group operations are slow, and that scenario combines the others
			}
			if s.epochs > 1 && *seeds == 0 && !testtier.FullSize() {
				t.Skip("slow with real groups; TestTransparent runs it")
			}
			t.Parallel()
			count, total := s.seeds(t), newTally()
			for i := range count {
				seed := *firstSeed + uint64(i)
				if !t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { total.add(play(t, &s, seed)) })
				}) {
					t.Fatalf("repeat with -run 'TestScenarios/%s$' -seed %d -seeds 1", s.name, seed)
				}
			}
			total.report(t, &s, count)
		})
	}
}

// seeds is how many to play: group operations take some twenty times as long as AES.
func (s *scenario) seeds(t *testing.T) int {
	switch {
	case *seeds > 0:
		return *seeds
	case s.tae3:
		return 1
	}
	return testtier.Pick(t, 1, 12)
}

// A fault is something that happens to one node.
type fault string

const (
	crash     fault = "crash"
	torn      fault = "torn" // a crash at some step of the disk, which loses what was not synced
	partition fault = "partition"
	slow      fault = "slow"
	oneWay    fault = "one way" // answers are lost
	full      fault = "full disk"
	lost      fault = "lost keys" // the keyset files are gone, and repaired
	clock     fault = "clock"     // the date jumps, and some time later back
)

// An act is an order of the operators.
type act string

const (
	rotate  act = "rotate"
	move    act = "move objects"
	destroy act = "destroy"
	refresh act = "refresh"
	abort   act = "abort"
	replace act = "replace" // a member by a node that is none
	reshare act = "reshare" // the same under tae3
)

// tally counts what happened.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func newTally() *tally { return &tally{counts: map[string]int{}} }

func (x *tally) note(what string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.counts[what]++
}

func (x *tally) add(y *tally) {
	for what, n := range y.counts {
		x.counts[what] += n
	}
}

// report fails if something that the scenario is about never happened. With few seeds
// that may be by chance.
func (x *tally) report(t *testing.T, s *scenario, seeds int) {
	var lines []string
	for _, what := range slices.Sorted(maps.Keys(x.counts)) {
		lines = append(lines, fmt.Sprintf("%s %d", what, x.counts[what]))
	}
	t.Logf("%d seeds: %s", seeds, strings.Join(lines, ", "))
	if seeds < 12 {
		return
	}
	expected := []string{"encrypt ok", "decrypt ok", "altered refused"}
	for _, k := range s.kinds {
		expected = append(expected, "fault "+string(k))
	}
	for _, a := range s.acts {
		expected = append(expected, "act "+string(a))
	}
	if s.epochs > 1 {
		expected = append(expected, "replaced with several epochs")
	}
	if s.liars > 0 {
		expected = append(expected, "lie")
	}
	for _, what := range expected {
		if x.counts[what] == 0 {
			t.Errorf("%s: never happened in %d seeds", what, seeds)
		}
	}
}

// A world is one cluster and what is known of its objects.
type world struct {
	*tally
	t  *testing.T
	s  *scenario
	c  *taetest.Cluster
	cl *client.Client

	mu      sync.Mutex
	r       *rand.Rand
	store   *client.MemoryStore
	plain   map[string]string // of acknowledged objects, by name
	ailing  map[int]bool      // nodes that something befalls
	ill     map[int]bool      // nodes that lie
	bare    map[int]bool      // nodes that lost their files once
	next    int
	destroy uint16 // epochs up to this one are destroyed, or being so
}

const (
	faultTime = 40 * time.Second // how long faults last
	keysetFor = "default"
)

func play(t *testing.T, s *scenario, seed uint64) *tally {
	opts := []taetest.Option{taetest.WithSeed(seed), taetest.WithMinEpochAge(time.Nanosecond)}
	if s.tae3 {
		opts = append(opts, taetest.WithTAE3())
	}
	if s.spare {
		opts = append(opts, taetest.WithMembers(upTo(s.n)...), taetest.WithMinThreshold(s.t))
	}
	w := &world{tally: newTally(), t: t, s: s, c: taetest.NewCluster(t, s.nodes(), s.t, opts...), r: rand.New(rand.NewPCG(seed, 1)),
		store: &client.MemoryStore{}, plain: map[string]string{}, ailing: map[int]bool{}, ill: map[int]bool{}, bare: map[int]bool{}}
	w.cl = w.c.Client("app", client.WithEncryptionChecks(s.checks))
	w.work(true) // without faults everything succeeds
	for epoch := uint16(2); epoch <= s.epochs; epoch++ {
		time.Sleep(time.Second)
		if _, err := w.c.Node(1).Rotate(keysetFor); err != nil {
			t.Fatal(err)
		}
		for _, i := range upTo(s.n) {
			if err := w.c.AwaitEpoch(i, keysetFor, epoch, time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		w.work(true)
	}
	w.c.Network.SetFaults(s.net)
	w.lie()
	ctx, cancel := context.WithTimeout(t.Context(), faultTime)
	defer cancel()
	var group sync.WaitGroup
	for range 2 {
		group.Go(func() {
			for ctx.Err() == nil {
				w.work(w.s.sure)
				w.pause(50, 400)
			}
		})
	}
	group.Go(func() { w.injectFaults(ctx) })
	group.Go(func() { w.operate(ctx) })
	group.Wait()
	w.heal()
	w.judge()
	w.judgeChecks()
	return w.tally
}

func upTo(n int) (list []int) {
	for i := range n {
		list = append(list, i+1)
	}
	return list
}

func (w *world) chance(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.r.IntN(n)
}

// pause waits some milliseconds.
func (w *world) pause(from, to int) {
	time.Sleep(time.Duration(from+w.chance(to-from)) * time.Millisecond)
}

// work encrypts and decrypts something, and tries to decrypt an altered object. With sure
// it must succeed.
func (w *world) work(sure bool) {
	ctx, cancel := context.WithTimeout(w.t.Context(), 30*time.Second)
	defer cancel()
	if w.chance(8) == 0 { // a caller that goes away in the middle
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, time.Duration(w.chance(20))*time.Millisecond)
		defer stop()
		sure = false
	}
	w.encrypt(ctx, sure)
	w.decrypt(ctx, sure)
}

func (w *world) encrypt(ctx context.Context, sure bool) {
	w.mu.Lock()
	w.next++
	id, count := w.next, 1+w.r.IntN(4)
	w.mu.Unlock()
	items := make([]client.Item, count)
	for i := range items {
		items[i].Data = []byte(fmt.Sprintf("message %d.%d", id, i))
	}
	results, err := w.cl.Keyset(keysetFor).EncryptBatch(ctx, items)
	for i := range items {
		if err == nil && results[i].Err == nil {
			name := fmt.Sprintf("%06d.%d", id, i)
			w.mu.Lock()
			w.store.Put(name, results[i].Data)
			w.plain[name] = string(items[i].Data)
			w.mu.Unlock()
			w.note("encrypt ok")
			continue
		}
		cause := err
		if cause == nil {
			cause = results[i].Err
		}
		w.failed("encrypt", cause, sure)
	}
}

// some is an acknowledged object, chosen at random.
func (w *world) some() (name string, object []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.plain) == 0 {
		return "", nil
	}
	names := slices.Sorted(maps.Keys(w.plain))
	name = names[w.r.IntN(len(names))]
	return name, w.store.Get(name)
}

func (w *world) decrypt(ctx context.Context, sure bool) {
	name, object := w.some()
	if name == "" {
		return
	}
	got, err := w.cl.Keyset(keysetFor).Decrypt(ctx, object, nil)
	switch {
	case err == nil && string(got) != w.plain[name]:
		w.t.Errorf("object %s decrypts to %q", name, got)
	case err == nil:
		w.note("decrypt ok")
	default:
		// It may have moved, or died with its epoch, meanwhile.
		if errors.Is(err, client.ErrEpoch) {
			sure = false
		}
		w.failed("decrypt", err, sure)
	}
	bad := slices.Clone(object)
	bit := w.chance(8 * len(bad))
	bad[bit/8] ^= 1 << (bit % 8)
	got, err = w.cl.Keyset(keysetFor).Decrypt(ctx, bad, nil)
	switch {
	case err != nil:
		w.note("altered refused")
	case !w.s.tae3 && len(w.ill) > 0 && string(got) == w.plain[name]:
		w.note("tag of liars not checked") // a tag all of whose holders in the quorum lie
	case w.s.tae3 && len(w.ill) > 0 && string(got) == w.plain[name] && inMask(w.t, object, bit):
		// The answer of a liar has made up for the change by chance. That is possible
		// only with transparent groups (docs/spec.md section 15.1).
		w.note("altered mask made up for")
	default:
		w.t.Errorf("object %s with bit %d flipped decrypts to %q", name, bit, got)
	}
}

// inMask reports whether a bit of a message's object is in its masked value.
func inMask(t testing.TB, object []byte, bit int) bool {
	h, _, err := protocol.ParseHeader(object)
	if err != nil {
		t.Fatal(err)
	}
	return bit/8 >= h.Size()-32 && bit/8 < h.Size()
}

var kinds = []error{client.ErrQuorum, client.ErrDenied, client.ErrEpoch, client.ErrAuthentication, client.ErrDispute, client.ErrBusy, client.ErrUnknownKeyset,
	client.ErrVersion, context.DeadlineExceeded, context.Canceled}

// failed records a failure. Its error must be of a known kind.
func (w *world) failed(op string, err error, sure bool) {
	w.note(op + " failed")
	if sure {
		w.t.Errorf("%s: %v", op, err)
	}
	for _, kind := range kinds {
		if errors.Is(err, kind) {
			return
		}
	}
	w.t.Errorf("%s: an error of no kind: %v", op, err)
}

// lie makes nodes give wrong answers to clients.
func (w *world) lie() {
	for _, i := range w.r.Perm(w.s.n)[:w.s.liars] {
		w.ill[i+1] = true
		w.makeLiar(i + 1)
	}
}

func (w *world) makeLiar(i int) {
	seed := uint64(w.chance(1 << 30))
	var mu sync.Mutex
	r := rand.New(rand.NewPCG(seed, 2))
	var kept []byte
	w.c.Network.Lie(i, func(req, resp []byte) []byte {
		if len(req) < 2 || req[1] > 3 || len(resp) < 10 {
			return resp
		}
		mu.Lock()
		defer mu.Unlock()
		w.note("lie")
		switch r.IntN(4) {
		case 0: // an answer to another request
			old := kept
			kept = slices.Clone(resp)
			if old != nil {
				return old
			}
		case 1: // noise
			for j := 2; j < len(resp); j++ {
				resp[j] = byte(r.Uint32())
			}
		case 2: // one bit
			j := 2 + r.IntN(len(resp)-2)
			resp[j] ^= 1 << r.IntN(8)
		default:
			return resp
		}
		return resp
	})
}

// injectFaults causes random faults at nodes, at most at n-t of them at a time.
func (w *world) injectFaults(ctx context.Context) {
	var group sync.WaitGroup
	defer group.Wait()
	for len(w.s.kinds) > 0 {
		w.pause(200, 3000)
		if ctx.Err() != nil {
			return
		}
		i := w.claim()
		if i == 0 {
			continue
		}
		kind := w.s.kinds[w.chance(len(w.s.kinds))]
		w.note("fault " + string(kind))
		group.Go(func() {
			w.suffer(i, kind)
			w.release(i)
		})
	}
}

// claim picks a healthy node for a fault, if fewer than n-t nodes are affected. Liars
// count as affected.
func (w *world) claim() int {
	if i := 1 + w.chance(w.s.nodes()); w.claimNode(i) {
		return i
	}
	return 0
}

// claimNode is claim for one node.
func (w *world) claimNode(i int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ailing[i] || w.ill[i] || len(w.ailing)+len(w.ill) >= w.s.n-w.s.t {
		return false
	}
	w.ailing[i] = true
	return true
}

func (w *world) release(i int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.ailing, i)
}

// suffer runs one fault from its beginning to its end.
func (w *world) suffer(i int, kind fault) {
	switch kind {
	case crash:
		w.c.Stop(i)
		w.pause(100, 3000)
		w.c.Start(i)
	case torn:
		w.c.Disk(i).CrashAfter(1 + w.chance(6))
		w.pause(500, 3000)
		w.restartFromDisk(i)
	case partition:
		others := []int{0}
		for j := 1; j <= w.s.nodes(); j++ {
			if j != i {
				others = append(others, j)
			}
		}
		w.c.Network.Partition([]int{i}, others)
		w.pause(500, 4000)
		w.c.Network.Heal()
	case slow:
		w.c.Network.Slow(i, time.Duration(50+w.chance(3000))*time.Millisecond)
		w.pause(500, 4000)
		w.c.Network.Slow(i, 0)
	case oneWay:
		f := w.s.net
		f.LoseAnswer = 1
		w.c.Network.SetNodeFaults(i, f)
		w.pause(500, 3000)
		w.c.Network.SetNodeFaults(i, w.s.net)
	case full:
		w.c.Disk(i).SetCapacity(0)
		if slices.Contains(w.s.acts, rotate) { // so that there is something to write
			_, _ = w.c.Node(i%w.s.nodes() + 1).Rotate(keysetFor)
		}
		w.pause(500, 4000)
		w.c.Disk(i).SetCapacity(-1)
		if w.chance(2) == 0 { // before it can write what it could not
			w.restartFromDisk(i)
		}
	case lost:
		w.loseKeys(i)
	case clock:
		jump := []time.Duration{time.Second, time.Hour, 40 * 24 * time.Hour, 100 * 365 * 24 * time.Hour}[w.chance(4)]
		if w.chance(2) == 0 {
			jump = -jump
		}
		w.c.SetClock(i, jump)
		if w.chance(2) == 0 {
			w.c.Stop(i)
			w.c.Start(i)
		}
		w.pause(500, 6000)
		if w.chance(3) > 0 { // or it stays wrong
			w.c.SetClock(i, 0)
		}
	}
	time.Sleep(2 * time.Second) // to come back
}

func (w *world) restartFromDisk(i int) {
	w.c.Stop(i)
	w.c.ReplaceDisk(i, w.c.Disk(i).Restart(uint64(w.chance(1<<30))))
	w.c.Start(i)
}

// loseKeys removes a node's keyset files and has them repaired.
func (w *world) loseKeys(i int) {
	w.mu.Lock()
	w.bare[i] = true
	w.mu.Unlock()
	w.c.Stop(i)
	files, err := w.c.Disk(i).List("keysets")
	if err != nil {
		w.t.Error(err)
	}
	for _, f := range files {
		if err := w.c.Disk(i).Remove("keysets/" + f); err != nil {
			w.t.Error(err)
		}
	}
	w.c.Start(i)
	if _, err := w.c.Node(i).Repair(keysetFor); err != nil {
		if w.s.spare {
			return // it is no member, or is being replaced
		}
		w.t.Error(err)
	}
	for range 60 {
		if time.Sleep(time.Second); w.activeEpochs(i) == 1 {
			return
		}
	}
}

// operate gives random orders at random nodes. The nodes may refuse them; what must never
// happen is checked elsewhere.
func (w *world) operate(ctx context.Context) {
	for len(w.s.acts) > 0 {
		w.pause(1000, 6000)
		if ctx.Err() != nil {
			return
		}
		a := w.s.acts[w.chance(len(w.s.acts))]
		w.note("act " + string(a))
		i := 1 + w.chance(w.s.nodes())
		switch a {
		case rotate:
			_, _ = w.c.Node(i).Rotate(keysetFor)
		case refresh:
			_, _ = w.c.Node(i).Reshare(keysetFor, node.NewSharing{})
		case abort:
			_, _ = w.c.Node(i).Abort(keysetFor)
		case move:
			w.moveAll(ctx)
		case destroy:
			w.destroyOldest(i)
		case replace, reshare:
			w.replaceMember(ctx, i)
		}
	}
}

// replaceMember proposes that the node that is not a member takes the place of another,
// which may be down, and accepts that at all others. It returns when the replacement is
// done, or after a while.
func (w *world) replaceMember(ctx context.Context, i int) {
	members := w.members(i)
	if !slices.Contains(members, i) || len(members) != w.s.n {
		return
	}
	newcomer := slices.IndexFunc(upTo(w.s.nodes()), func(j int) bool { return !slices.Contains(members, j) }) + 1
	old := members[w.chance(len(members))]
	if old == i {
		return
	}
	if w.chance(2) == 0 && w.claimNode(old) {
		w.c.Stop(old)
		defer func() {
			w.c.Start(old)
			w.release(old)
		}()
	}
	var err error
	if w.s.tae3 {
		to := node.NewSharing{Members: []string{nodeName(newcomer)}}
		for _, j := range members {
			if j != old {
				to.Members = append(to.Members, nodeName(j))
			}
		}
		_, err = w.c.Node(i).Reshare(keysetFor, to)
	} else {
		_, err = w.c.Node(i).ReplaceMember(keysetFor, node.Newcomer{Old: nodeName(old), New: nodeName(newcomer)})
	}
	if err != nil {
		return
	}
	var group sync.WaitGroup
	defer group.Wait()
	for _, j := range append(members, newcomer) {
		if j == i || j == old {
			continue
		}
		group.Go(func() {
			for range 30 {
				if _, err := w.c.Node(j).AcceptFrom(nodeName(i), keysetFor, false); err == nil || ctx.Err() != nil {
					return
				}
				w.pause(100, 500)
			}
		})
	}
	group.Go(func() {
		for range 100 {
			if time.Sleep(100 * time.Millisecond); slices.Contains(w.members(newcomer), newcomer) {
				w.note("replaced")
				if slices.ContainsFunc(w.c.Node(newcomer).List(), func(k node.KeysetInfo) bool { return strings.HasPrefix(k.State, "retired") }) {
					w.note("replaced with several epochs")
				}
				return
			}
		}
	})
}

func nodeName(i int) string { return fmt.Sprintf("n%d", i) }

// members are those of the active epoch as a node sees it; none where it serves none.
func (w *world) members(i int) (members []int) {
	for _, k := range w.c.Node(i).List() {
		if !strings.HasPrefix(k.State, "active") {
			continue
		}
		for j := range w.s.nodes() {
			if slices.Contains(k.Members, nodeName(j+1)) {
				members = append(members, j+1)
			}
		}
	}
	return members
}

// moveAll rotates all objects to the active epoch, as far as that goes now.
func (w *world) moveAll(ctx context.Context) {
	for r, err := range w.cl.Keyset(keysetFor).Rotate(ctx, w.store, client.RotateOptions{}) {
		if err != nil {
			w.failed("move", err, false)
			return
		}
		w.note("move " + string(r.State))
	}
}

// destroyOldest destroys the oldest epoch below the active one at one node; the others
// follow by their configuration. Objects that are still in it are given up.
func (w *world) destroyOldest(i int) {
	oldest, newest := uint16(0), uint16(0)
	for _, k := range w.c.Node(i).List() {
		if strings.HasPrefix(k.State, "retired") && (oldest == 0 || k.Epoch < oldest) {
			oldest = k.Epoch
		}
		if strings.HasPrefix(k.State, "active") {
			newest = k.Epoch
		}
	}
	if oldest == 0 || oldest >= newest {
		return
	}
	w.mu.Lock()
	w.destroy = max(w.destroy, oldest)
	w.mu.Unlock()
	for range w.s.t { // the others follow by their configuration when t have
		_, _ = w.c.Node(i).Destroy(keysetFor, oldest)
		i = i%w.s.n + 1
	}
}

// activeEpochs counts the epochs that a node calls active.
func (w *world) activeEpochs(i int) (count int) {
	for _, k := range w.c.Node(i).List() {
		if strings.HasPrefix(k.State, "active") {
			count++
		}
	}
	return count
}

// heal ends all faults, and waits until the cluster is quiet.
func (w *world) heal() {
	w.c.Network.SetFaults(netsim.Faults{})
	w.c.Network.Heal()
	for i := 1; i <= w.s.nodes(); i++ {
		w.c.Network.SetNodeFaults(i, netsim.Faults{})
		w.c.Network.Lie(i, nil)
		w.c.Network.Slow(i, 0)
		w.c.Disk(i).SetCapacity(-1)
		w.c.Disk(i).CancelCrash()
	}
	// Operators give up, once, what was left unfinished.
	time.Sleep(2 * time.Minute)
	for i := 1; i <= w.s.nodes(); i++ {
		_, _ = w.c.Node(i).Abort(keysetFor)
	}
	time.Sleep(2 * time.Minute)
	// If a node has lost its files after it signed an epoch and before it had the keys,
	// its repair is ordered again.
	for i := 1; i <= w.s.nodes(); i++ {
		if slices.ContainsFunc(w.c.Node(i).List(), func(k node.KeysetInfo) bool {
			return strings.HasPrefix(k.State, "damaged") || strings.Contains(k.State, "keyset repair")
		}) {
			w.note("repaired as told")
			if !w.bare[i] {
				w.t.Errorf("node %d lost no files and is told to repair: %+v", i, w.c.Node(i).List())
			}
			if _, err := w.c.Node(i).Repair(keysetFor); err != nil {
				w.t.Errorf("node %d cannot repair as told: %v; %+v", i, err, w.c.Node(i).List())
			}
			time.Sleep(2 * time.Minute)
		}
	}
}

// newestMembers are those under the newest version that any node serves.
func (w *world) newestMembers() []int {
	at, newest := 1, uint32(0)
	for i := 1; i <= w.s.nodes(); i++ {
		for _, k := range w.c.Node(i).List() {
			if strings.HasPrefix(k.State, "active") && k.Version > newest {
				at, newest = i, k.Version
			}
		}
	}
	return w.members(at)
}

// judge checks what must hold in the end.
func (w *world) judge() {
	active := map[string]int{}
	members := w.newestMembers()
	for i := 1; i <= w.s.nodes(); i++ {
		want := 0
		if slices.Contains(members, i) {
			want = 1
		}
		if n := w.activeEpochs(i); n != want {
			w.t.Errorf("node %d has %d active epochs, the members are %v: %+v", i, n, members, w.c.Node(i).List())
		}
		for _, k := range w.c.Node(i).List() {
			if strings.HasPrefix(k.State, "active") {
				active[fmt.Sprintf("epoch %d attempt %d generation %d", k.Epoch, k.Attempt, k.Generation)]++
			}
		}
	}
	if len(active) != 1 {
		w.t.Errorf("nodes have different active epochs: %v", active)
		for i := 1; i <= w.s.nodes(); i++ {
			w.t.Logf("node %d: %+v", i, w.c.Node(i).List())
		}
	}
	fresh := w.c.Client("app").Keyset(keysetFor)
	for name, want := range w.plain {
		object := w.store.Get(name)
		info, err := client.Inspect(bytes.NewReader(object))
		if err != nil {
			w.t.Fatal(err)
		}
		got, err := fresh.Decrypt(w.t.Context(), object, nil)
		switch {
		case err == nil && string(got) == want:
		case err == nil:
			w.t.Errorf("object %s decrypts to %q", name, got)
		case info.Epoch <= int(w.destroy) && errors.Is(err, client.ErrEpoch):
			w.note("died with its epoch")
		default:
			w.t.Errorf("object %s of epoch %d, destroyed up to %d, is lost: %v", name, info.Epoch, w.destroy, err)
		}
	}
	if object, err := fresh.Encrypt(w.t.Context(), []byte("m"), nil); err != nil {
		w.t.Error(err)
	} else if got, err := w.cl.Keyset(keysetFor).Decrypt(w.t.Context(), object, nil); err != nil || string(got) != "m" {
		w.t.Errorf("the client that was there all the time: %v", err)
	}
}
