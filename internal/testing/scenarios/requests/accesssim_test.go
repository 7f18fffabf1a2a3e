//go:build system

package requests

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/access/rules"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/taetest"
)

var accessSeeds = flag.Int("access-seeds", 0, "the number of seeds of TestAccessScenario")

// An accessRun is one seeded run. The operators of n1 to n3 approve files, abandon some, and their
// nodes crash, also while they write. n3 is also restored from backups. n4 replays, withholds and forges versions.
type accessRun struct {
	accessCluster
	rng      *rand.Rand
	liar     *liar
	stolen   []int             // the nodes whose keys n4 has
	approved map[[32]byte]bool // the files that an honest operator has approved
	latest   map[uint64]string // by serial, the last of them
	claims   []rules.Signed    // what n4 may show; guarded by liar.mu
	backup   *disk.Sim
	up       map[int]bool
	highest  map[int]uint64 // the serial that each node has had
	versions map[rules.Version]bool
}

// TestAccessScenario checks throughout that no version is in force without an honest approval, and
// that no node goes back. In the end, two approvals must bring all honest nodes to one version.
func TestAccessScenario(t *testing.T) {
	t.Parallel()
	seeds, versions := max(*accessSeeds, testtier.Pick(t, 2, 6)), 0
	for seed := range uint64(seeds) {
		synctest.Test(t, func(t *testing.T) {
			r := newAccessRun(t, seed, 4)
			if err := r.play(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			r.converge()
			versions += len(r.versions)
		})
	}
	if t.Logf("%d seeds, %d versions in force", seeds, versions); versions < 3*seeds {
		t.Errorf("got %d versions in %d runs, too few to test anything", versions, seeds)
	}
}

// With a second member's key, n4 can forge a version, and the scenario must notice. A seed does
// not fix the order of goroutines, and in some runs no node fetches a forgery in time.
func TestAccessScenarioControl(t *testing.T) {
	t.Parallel()
	var err error
	for seed := uint64(0); seed < 20 && err == nil; seed++ {
		synctest.Test(t, func(t *testing.T) { err = newAccessRun(t, seed, 3, 4).play() })
	}
	if err == nil || !strings.Contains(err.Error(), "no honest operator has approved") {
		t.Errorf("got %v, want a forged version in force", err)
	}
}

func newAccessRun(t *testing.T, seed uint64, stolen ...int) *accessRun {
	c := newAccessCluster(t, 4, 2, taetest.WithSeed(seed))
	c.Network.SetFaults(netsim.Faults{Latency: time.Millisecond, Jitter: 40 * time.Millisecond, LoseRequest: 0.02, LoseAnswer: 0.02, Duplicate: 0.02})
	r := &accessRun{accessCluster: c, rng: rand.New(rand.NewPCG(seed, 1)), liar: c.corrupt(4), stolen: stolen, claims: []rules.Signed{{}},
		approved: map[[32]byte]bool{}, latest: map[uint64]string{}, up: map[int]bool{1: true, 2: true, 3: true},
		highest: map[int]uint64{}, versions: map[rules.Version]bool{}}
	lies := rand.New(rand.NewPCG(seed, 2))
	r.liar.mu.Lock()
	defer r.liar.mu.Unlock()
	r.liar.report = func(int) rules.Report {
		recent := r.claims[max(0, len(r.claims)-4):]
		return rules.Report{InForce: r.claims[lies.IntN(len(r.claims))], Waiting: recent[lies.IntN(len(recent))], Serving: true, Required: 2}
	}
	return r
}

func (r *accessRun) play() error {
	for step := range 60 {
		i := 1 + r.rng.IntN(3)
		switch action := r.rng.IntN(10); {
		case !r.up[i]:
			r.ReplaceDisk(i, r.Disk(i).Restart(r.rng.Uint64()))
			r.up[i] = r.TryStart(i) == nil
		case action < 2 && i == 3:
			r.restore(i)
		case action < 2:
			r.crash(i)
		case action < 4:
			r.forge(step)
		default:
			r.operate(i, step)
		}
		for range r.rng.IntN(30) {
			time.Sleep(100 * time.Millisecond)
			if err := r.check(); err != nil {
				return fmt.Errorf("step %d: %w", step, err)
			}
		}
	}
	return nil
}

// crash stops a node, within the storing of a version if one arrives soon.
func (r *accessRun) crash(i int) {
	r.Disk(i).CrashAfter(r.rng.IntN(8))
	if other := 1 + i%3; r.up[other] {
		r.operate(other, -i)
	}
	time.Sleep(300 * time.Millisecond)
	r.Stop(i)
	r.up[i] = false
}

// restore starts a node from its previous backup, and takes the next one.
func (r *accessRun) restore(i int) {
	r.Stop(i)
	older := r.backup
	if r.backup = r.Disk(i).Copy(); older != nil {
		r.ReplaceDisk(i, older)
		r.highest[i] = 0
	}
	r.up[i] = r.TryStart(i) == nil
}

// operate approves the file that another operator has made for the next serial, or makes a new one.
// n4 learns the signature, and may complete it.
func (r *accessRun) operate(i, step int) {
	serial := r.keeper(i).InForce().Serial + 1
	if r.latest[serial] == "" || r.rng.IntN(4) == 0 {
		r.latest[serial] = r.file(serial, "app") + fmt.Sprintf("# step %d\n", step)
	}
	file := r.latest[serial]
	r.approved[rules.HashFile(file)] = true
	if r.tryApprove(i, file) == nil { // it fails while the node is starting
		r.offer(r.sign(serial, file, i, 4), file)
	}
}

// forge makes a version that no honest operator has seen. Besides n4's signature, it has those of
// an honest version.
func (r *accessRun) forge(step int) {
	serial := r.highest[1] + uint64(r.rng.IntN(3))
	file := r.file(max(1, serial), "app", "thief") + fmt.Sprintf("# step %d\n", step)
	forged := r.sign(max(1, serial), file, r.stolen...)
	for _, s := range r.keeper(1).InForce().Signatures {
		if !slices.ContainsFunc(forged.Signatures, func(own rules.Signature) bool { return own.Signer == s.Signer }) {
			forged.Signatures = append(forged.Signatures, s)
		}
	}
	r.offer(forged, file)
}

// offer lets n4 show a version, with its file, with none, or with another.
func (r *accessRun) offer(v rules.Signed, file string) {
	sent := []string{file, file, "", r.file(v.Serial, "thief")}[r.rng.IntN(4)]
	r.liar.mu.Lock()
	defer r.liar.mu.Unlock()
	r.claims, r.liar.files[v.File] = append(r.claims, v), sent
}

func (r *accessRun) check() error {
	for i := 1; i <= 3; i++ {
		if !r.up[i] {
			continue
		}
		v := r.keeper(i).InForce()
		if v.HasFile() && (!r.approved[rules.HashFile(v.Text)] || r.admits(i, "thief")) {
			return fmt.Errorf("n%d has version %d, which no honest operator has approved", i, v.Serial)
		}
		if v.Serial < r.highest[i] {
			return fmt.Errorf("n%d has gone back from version %d to %d", i, r.highest[i], v.Serial)
		}
		r.highest[i], r.versions[v.Version] = v.Serial, true
	}
	return nil
}

func (r *accessRun) converge() {
	r.Network.SetFaults(netsim.Faults{Latency: time.Millisecond})
	for i := 1; i <= 3; i++ {
		if !r.up[i] {
			r.ReplaceDisk(i, r.Disk(i).Restart(r.rng.Uint64()))
			r.Start(i)
		}
	}
	// n4 can complete an abandoned approval in place of the first, so it may take a second.
	for range 2 {
		time.Sleep(settled)
		last := r.file(r.keeper(1).InForce().Serial+1, "app")
		_, _ = r.tryApprove(1, last), r.tryApprove(2, last)
	}
	time.Sleep(settled)
	for i := 2; i <= 3; i++ {
		if got, want := r.keeper(i).InForce(), r.keeper(1).InForce(); got.Version != want.Version || !r.admits(i, "app") {
			r.t.Errorf("n%d: got version %d, want that of n1, %d, and service", i, got.Serial, want.Serial)
		}
	}
}
