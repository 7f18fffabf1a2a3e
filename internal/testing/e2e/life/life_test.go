//go:build system

package life

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

var (
	newSeeds   = flag.Int("life-seeds", 0, "run this many lives from new seeds, in place of the fixed ones")
	lifeLength = flag.Int("life-length", 20, "the steps of each life of -life-seeds, between its installation and its end")
	givenSteps = flag.String("life-steps", "", "run only the life with these steps")
	shrinking  = flag.Bool("life-shrink", false, "drop steps from a life that fails, for as long as the same invariant does")
	// patience is long, so that a slow machine breaks no invariant.
	patience = flag.Duration("life-patience", 3*time.Minute, "the limit of each wait, and so the time that a life takes to fail")
)

// fixedSeeds are the drawn lives that always run, each with fixedLength steps.
var fixedSeeds = []uint64{28}

const fixedLength = 6

// givenLives have each shown a fault, or take steps that the fixed seeds do not.
var givenLives = map[string]string{
	"orders by some operators":                  "install:orders:following:brief signup:t3 yearly erase:t3:2s dissent:t1:two:keep dissent:t2:one:erase",
	"weeks of a deletion":                       "install:orders:following replace:n4:hasty minority:t1 erase:t2:30d stop:n2 pass start:n2 elapse:t2:operators",
	"weeks of a destruction":                    "install:orders:following disable:t2 yearly enable:t2 restore:n2:fresh elapse:epochs:operators replace:n1:stolen",
	"weeks without a deleter":                   "install:orders:tae3:following erase:t1:30d backup:n2 elapse:t1:operators restore:n2:older replace:n1:stolen elapse:t1:follower",
	"restore from before a refresh":             "install:tenants:tae3:following dissent:t1:one:erase backup:n2 refresh elapse:t1:operators restore:n2:older",
	"eviction beside a suspended tenant":        "install:orders:tae3 disable:t2 replace:n2:stolen enable:t2",
	"restore from before an erasure":            "install:orders signup:t3 erase:t1:30d backup:n3 cancel:t1 erase:t1:2s erase:t2:2s restore:n3:older",
	"restore from before an eviction":           "install:orders create:orders2 backup:n2 replace:n4:stolen restore:n2:older",
	"restore among newcomers":                   "install:orders backup:n2 replace:n4:lost replace:n5:lost replace:n3:lost restore:n2:older",
	"restore with a purged archive":             "install:orders yearly backup:n1 erase:t1:2s restore:n1:older",
	"restore from before a rotation":            "install:orders:tae3 backup:n3 signup:t3 yearly disable:t1 restore:n3:older",
	"two restores from before a destruction":    "install:orders:tae3:following yearly backup:n1 backup:n2 elapse:epochs:operators restore:n2:older restore:n1:older stop:n3 replace:n3:lost",
	"restore during a deletion":                 "install:tenants:tae3 erase:t2:30d restore:n3:fresh cancel:t2",
	"restore of one of three deleters":          "install:orders:following erase:t1:30d backup:n2 restore:n3:fresh elapse:t1:rotating restore:n2:older",
	"eviction after an erasure":                 "install:orders erase:t2:2s restore:n2:fresh replace:n4:stolen signup:t3",
	"erasure among newcomers":                   "install:orders replace:n2:lost replace:n4:lost erase:t1:2s replace:n3:lost replace:n7:stolen",
	"eviction that ends an erasure":             "install:orders create:orders2 add stop:n4 erase:t1:2s replace:n4:stolen",
	"rotation beside a suspended tenant":        "install:orders:both disable:t2 yearly enable:t2",
	"restored store":                            "install:orders:following dump elapse:epochs:operators",
	"late operator of an erasure":               "install:orders late:n3 erase:t2:30d",
	"sign-ups on nodes without a keyset":        "install:tenants add signup:t3",
	"revocation on an added node":               "install:orders client:c1:reads add create:orders2 revoke:c1",
	"object grant of a reused name":             "install:orders client:c1:none grant:c1:t1 revoke:c1 client:c1:none",
	"restore from before a reshare":             "install:tenants:tae3 erase:t2:30d backup:n2 replace:n3:stolen restore:n2:older",
	"removal of a node that a keyset never had": "install:tenants:tae3 refresh grow add signup:t3 shrink:n5",
	"resizing beside a deletion":                "install:tenants:tae3 erase:t2:30d grow grow shrink:n2 cancel:t2",
	"wait that ends during a reshare":           "install:tenants:tae3:unattended epoch grow:overtaken",
	"reshare that costs a wait its witnesses":   "install:tenants:tae3:unattended epoch restore:n2:fresh grow:overtaken",
	"wait that ends during a replacement":       "install:tenants:unattended epoch replace:n4:lost:overtaken",
	"replacement after a cancelled deletion":    "install:tenants:tae3:following grow erase:t2:30d yearly stop:n2 cancel:t2 replace:n2:lost",
	"restore of a deleter that lacks an epoch":  "install:orders:tae3:following erase:t1:30d backup:n1 refresh yearly restore:n1:older",
	"held epoch of a deleted tenant":            "install:orders:tae3:following grow signup:t5 grow yearly erase:t5:30d backup:n2 elapse:t5:operators restore:n2:older",
	"rotation after a disputed deletion":        "install:orders:following yearly dissent:t1:one:erase yearly",
	"cancellation after a reshare's advice":     "install:orders:tae3:following erase:t1:30d grow replace:n1:lost shrink:n4 stop:n5 cancel:t1",
	"leftover keyset after an eviction":         "install:orders:tae3:following replace:n2:hasty backup:n3 erase:t2:30d elapse:t2:rotating restore:n3:older",
	"outdated shares in a follower's wait":      "install:orders:tae3:following erase:t2:30d backup:n1 refresh elapse:t2:operators restore:n1:older",
	"outdated shares beside a restored member":  "install:orders:tae3:following backup:n1 grow backup:n4 dissent:t1:one:erase elapse:t1:operators restore:n4:older restore:n1:older",
	"outdated shares below a new threshold":     "install:orders:tae3:following grow backup:n1 grow backup:n5 erase:t1:30d elapse:t1:operators restore:n5:older restore:n1:older",
	"one member left to report a deletion":      "install:orders:tae3:following erase:t1:30d elapse:t1:operators replace:n1:lost grow shrink:n3",
	"leaver with only a disabled tenant":        "install:orders:both:following add signup:t4 disable:t4 shrink:n5",
	"leaver with only a leaving tenant":         "install:orders:both:following add signup:t4 erase:t4:30d shrink:n5",
	"new member late in a period":               "install:tenants:tae3:unattended weeks grow weeks",
	"restored wait of a suspended tenant":       "install:orders:tae3:following yearly backup:n1 backup:n2 disable:t2 restore:n2:older restore:n1:older enable:t2",
	"restored wait of a leaving tenant":         "install:orders:following yearly backup:n1 backup:n2 backup:n3 erase:t1:30d restore:n2:older restore:n3:older restore:n1:older",
	"eviction beside a restored wait":           "install:tenants:tae3:following grow yearly erase:t2:30d restore:n2:fresh replace:n1:lost",
	"member that joined after a leaver":         "install:orders:tae3:following add signup:t4 erase:t4:30d shrink:n4 grow cancel:t4",
	"follower of restored deleters":             "install:orders:following erase:t2:30d backup:n1 backup:n2 backup:n3 backup:n4 elapse:t2:operators restore:n2:older restore:n3:older restore:n1:older restore:n4:older",
	"restores during unattended rotation":       "install:tenants:unattended epoch restore:n2:fresh weeks weeks restore:n3:fresh weeks weeks",
	"restored wait from before a reshare":       "install:tenants:tae3:following yearly backup:n1 grow restore:n1:older",
	"restore late in a period":                  "install:tenants:unattended weeks restore:n2:fresh weeks",
	"restored deleter beside an added node":     "install:orders:following erase:t2:30d backup:n4 add restore:n3:fresh elapse:t2:operators restore:n4:older",
	"restart beside a leftover keyset":          "install:orders:following signup:t3 erase:t2:30d backup:n2 elapse:t2:operators restore:n2:older erase:t1:30d stop:n2 start:n2",
	"outdated share among later members":        "install:tenants:tae3 backup:n1 refresh yearly grow grow restore:n1:older refresh",
	"deletion that a restore has forgotten":     "install:orders:tae3:following backup:n1 signup:t3 erase:t3:30d elapse:t3:operators restore:n1:older elapse:t3:follower",
	"restore from before a replacement":         "install:orders:following yearly backup:n3 replace:n1:lost restore:n3:older",
	"shortened wait of a new member":            "install:orders:tae3:following late:n3 erase:t2:30d grow shrink:n2 yearly grow grow shrink:n3 grow",
	"eviction beside an interrupted wait":       "install:tenants:tae3:following erase:t2:30d yearly yearly grow restore:n2:fresh shrink:n4",
	"higher threshold after a sign-up":          "install:tenants:tae3 grow add signup:t4 grow",
	"missed order after two lost records":       "install:tenants:tae3:following backup:n1 restore:n2:fresh yearly restore:n1:older",
}

// costlyLives are the given lives that wait for .ci/run --full. The others still restore, evict and erase.
var costlyLives = []string{
	"restore from before an erasure", "restore from before an eviction", "restore among newcomers", "restore with a purged archive",
	"restore from before a rotation", "erasure among newcomers", "eviction that ends an erasure", "eviction after an erasure",
	"restore from before a reshare", "removal of a node that a keyset never had", "weeks of a destruction", "weeks without a deleter",
	"restore from before a refresh", "two restores from before a destruction", "restore of one of three deleters", "restored store",
	"wait that ends during a replacement", "new member late in a period", "replacement after a cancelled deletion",
	"restore of a deleter that lacks an epoch", "held epoch of a deleted tenant", "rotation after a disputed deletion",
	"cancellation after a reshare's advice", "leftover keyset after an eviction", "outdated shares in a follower's wait",
	"outdated shares beside a restored member", "outdated shares below a new threshold", "one member left to report a deletion",
	"leaver with only a disabled tenant", "leaver with only a leaving tenant", "restored wait of a suspended tenant", "restored wait of a leaving tenant",
	"eviction beside a restored wait", "member that joined after a leaver", "follower of restored deleters", "higher threshold after a sign-up",
	"restores during unattended rotation", "restored wait from before a reshare", "restore late in a period", "restored deleter beside an added node",
	"restart beside a leftover keyset", "outdated share among later members", "deletion that a restore has forgotten",
	"restore from before a replacement", "shortened wait of a new member", "eviction beside an interrupted wait",
	"reshare that costs a wait its witnesses", "missed order after two lost records",
}

func TestLife(t *testing.T) {
	held := &tally{counts: map[string]int{}}
	run := func(name, text string) {
		t.Run(name, func(t *testing.T) {
			if testtier.SkipsCostly() && slices.Contains(costlyLives, name) {
				t.Skip("runs under .ci/run --full")
			}
			t.Parallel()
			steps, err := parseSteps(text)
			e2e.OrFatal(t, err)
			held.add(judge(t, steps))
		})
	}
	switch {
	case *givenSteps != "":
		run("given", *givenSteps)
	case *newSeeds > 0:
		t.Cleanup(func() { t.Logf("these steps have held:\n%s", held) })
		for range *newSeeds {
			seed := rand.Uint64()
			run(fmt.Sprint("seed ", seed), format(draw(seed, *lifeLength)))
		}
	default:
		for _, seed := range fixedSeeds {
			run(fmt.Sprint("seed ", seed), format(draw(seed, fixedLength)))
		}
		for _, name := range slices.Sorted(maps.Keys(givenLives)) {
			run(name, givenLives[name])
		}
	}
}

// TestFailingClientFailsLife is the control of the application.
func TestFailingClientFailsLife(t *testing.T) {
	l := newLife(t)
	l.failEvery = 10
	_, v := l.live(split("install:orders:tae3 write:t1"))
	if v == nil || v.invariant != requestsSucceed || !strings.Contains(v.err.Error(), "request 10,") {
		t.Errorf("got %v, want the tenth request to end the life", v)
	}
}

// An outcome is the part of a life that has held.
type outcome struct {
	steps       []step
	whole       bool
	metFollower bool // one of the steps fell inside a follower's wait
}

// A tally counts lives, and steps by their kind. It is safe for concurrent use.
type tally struct {
	mu                 sync.Mutex
	counts             map[string]int
	lives, metFollower int // of those that have held to their end
}

func (c *tally) add(o outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range o.steps {
		c.counts[s.kind()]++
	}
	if o.whole {
		c.lives++
		if o.metFollower {
			c.metFollower++
		}
	}
}

func (c *tally) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var text strings.Builder
	for _, kind := range slices.Sorted(maps.Keys(c.counts)) {
		fmt.Fprintf(&text, "%5d %s\n", c.counts[kind], kind)
	}
	fmt.Fprintf(&text, "%d lives have held, %d of them with a step inside a follower's wait\n", c.lives, c.metFollower)
	return text.String()
}

// judge fails unless a life holds.
func judge(t *testing.T, steps []step) outcome {
	t.Logf("-life-steps '%s'", format(steps))
	l := newLife(t)
	done, v := l.live(steps)
	if v == nil {
		return outcome{steps, true, l.metFollower}
	}
	failing := steps[:done+1]
	t.Errorf("%s breaks the invariant %q: %v", steps[done], v.invariant, v.err)
	if *shrinking {
		shrunk := shrink(failing, func(steps []step) (same bool) {
			t.Run("shrinking", func(t *testing.T) {
				t.Logf("-life-steps '%s'", format(steps))
				_, again := newLife(t).live(steps)
				same = again != nil && again.invariant == v.invariant
			})
			return same
		})
		t.Logf("shrunk, for givenLives: %q", format(shrunk))
	} else {
		t.Logf("to replay and shrink it:\ngo test -tags system ./internal/testing/e2e/life -run TestLife -timeout 0 -life-shrink -life-steps '%s'", format(failing))
	}
	return outcome{steps: steps[:done]}
}

// live takes steps, which must all apply, until one breaks an invariant. It returns how many came before that.
func (l *life) live(steps []step) (done int, broken *violation) {
	defer l.kill() // so that the logs end with the failure
	defer func() {
		switch thrown := recover().(type) {
		case nil:
		case *violation:
			broken = thrown
		default:
			panic(thrown)
		}
	}()
	for _, s := range steps {
		if !l.take(s) {
			l.Fatalf("%s does not apply", s)
		}
		l.random = rand.New(rand.NewChaCha8(sha256.Sum256([]byte(format(steps[:done+1])))))
		began := time.Now()
		l.record(fmt.Sprintf("== %s\n", s))
		l.perform(s)
		l.Logf("%s took %v", s, time.Since(began).Round(100*time.Millisecond))
		done++
	}
	return done, nil
}

// perform does to the cluster what a step has done to the model, and checks the result. If an
// operator has missed the step, it checks before and after they catch up.
func (l *life) perform(s step) {
	p, args := s.parse()
	l.upset = l.upset || p.upsets || len(l.owed) > 0
	l.metFollower = l.metFollower || p.name != "elapse" && l.seesFollowerWait()
	l.besideSignUp(p.lasts, func() { p.perform(l, args) })
	if p.missable && l.late != "" {
		l.check()
	}
	l.repeatAll(l.finish(s))
	l.check()
	l.admitWalkIn()
	l.app.useAll(l.inUse())
	l.checkAlerts()
	l.checkMonitor()
}
