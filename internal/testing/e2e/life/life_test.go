package life

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

var (
	newSeeds   = flag.Int("life-seeds", 0, "run this many lives from new seeds, in place of the fixed ones")
	lifeLength = flag.Int("life-length", 20, "the steps of each life of -life-seeds")
	givenSteps = flag.String("life-steps", "", "run only the life with these steps")
	shrinking  = flag.Bool("life-shrink", false, "drop steps from a life that fails, for as long as the same invariant does")
)

// fixedSeeds are the drawn lives that always run, each with fixedLength steps.
var fixedSeeds = []uint64{7}

const fixedLength = 6

// givenLives have each shown a fault.
var givenLives = map[string]string{
	"eviction beside a suspended tenant": "install:orders disable:t2 replace:n4:stolen enable:t2",
	"restore from before an erasure":     "install:orders backup:n3 erase:t2:2s restore:n3:older",
	"restore from before an eviction":    "install:orders create:orders2 backup:n2 replace:n4:stolen restore:n2:older",
}

// knownFailures are faults that are yet to be fixed. Each life must break its invariant in its last
// step. Once it holds, it moves to givenLives.
var knownFailures = map[string]struct {
	steps  string
	breaks invariant
}{
	"first tenant cannot sign up":          {"install:tenants", adviceHeals},
	"added node stops all sign-ups":        {"install:orders add signup:t3", adviceHeals},
	"added node approves for itself alone": {"install:orders client:c1:reads add create:orders2 revoke:c1", deniedIsDenied},
	"reused name inherits object grants":   {"install:orders client:c1:none grant:c1:t1 revoke:c1 client:c1:none", deniedIsDenied},
	"late operator makes a node unready":   {"install:orders late:n3 erase:t2:30d", lateIsHarmless},
	"rotation destroys a suspended tenant": {"install:orders disable:t2 yearly enable:t2", dataIsReadable},
	"restore forgets a scheduled deletion": {"install:orders erase:t2:30d restore:n3:fresh", deletionsHold},
	"erased tenant keeps an eviction open": {"install:orders erase:t2:2s restore:n2:fresh replace:n4:stolen", adviceHeals},
}

func TestLife(t *testing.T) {
	testtier.Long(t)
	run := func(name, text string, breaks invariant) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			steps, err := parseSteps(text)
			e2e.OrFatal(t, err)
			judge(t, steps, breaks)
		})
	}
	switch {
	case *givenSteps != "":
		run("given", *givenSteps, "")
	case *newSeeds > 0:
		for range *newSeeds {
			seed := rand.Uint64()
			run(fmt.Sprint("seed ", seed), format(draw(seed, *lifeLength)), "")
		}
	default:
		for _, seed := range fixedSeeds {
			run(fmt.Sprint("seed ", seed), format(draw(seed, fixedLength)), "")
		}
		for _, name := range slices.Sorted(maps.Keys(givenLives)) {
			run(name, givenLives[name], "")
		}
		for _, name := range slices.Sorted(maps.Keys(knownFailures)) {
			run("known: "+name, knownFailures[name].steps, knownFailures[name].breaks)
		}
	}
}

// judge fails unless a life holds, or breaks the given invariant in its last step.
func judge(t *testing.T, steps []step, breaks invariant) {
	t.Logf("-life-steps '%s'", format(steps))
	taken, v := live(t, steps, breaks)
	switch {
	case v == nil && breaks == "":
		return
	case v == nil:
		t.Fatal("the life holds; move it from knownFailures to givenLives")
	case v.invariant == breaks && taken == len(steps):
		t.Logf("as is known, this does not hold: %s\n%v", v.invariant, v.err)
		return
	}
	steps = steps[:taken]
	t.Errorf("after -life-steps '%s', this does not hold: %s\n%v", format(steps), v.invariant, v.err)
	if !*shrinking {
		return
	}
	shrunk := shrink(steps, func(steps []step) (same bool) {
		t.Run("shrinking", func(t *testing.T) {
			_, again := live(t, steps, "")
			same = again != nil && again.invariant == v.invariant
		})
		return same
	})
	t.Errorf("shrunk to -life-steps '%s'", format(shrunk))
}

// live takes steps until an invariant is broken, and returns how many it has begun.
func live(t *testing.T, steps []step, breaks invariant) (taken int, broken *violation) {
	l := newLife(t)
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
		taken++
		if taken == len(steps) {
			l.expected = breaks
		}
		if !l.take(s) {
			t.Logf("%s does not apply", s)
			continue
		}
		began := time.Now()
		l.record(fmt.Sprintf("== %s\n", s))
		l.perform(s)
		t.Logf("%s took %v", s, time.Since(began).Round(100*time.Millisecond))
	}
	if breaks != "" { // a slow machine may have refused a read that it should have served
		l.watch(breaks, func() bool {
			l.check()
			return false
		})
	}
	return taken, nil
}

// perform does to the cluster what a step has done to the model, and checks the result. If an
// operator has missed the step, it checks before and after they catch up.
func (l *life) perform(s step) {
	p, args := s.parse()
	p.perform(l, args)
	if p.missable && l.late != "" {
		l.check()
	}
	due := l.finish(s)
	for _, node := range slices.Sorted(maps.Keys(due)) {
		for _, word := range due[node] {
			l.require(commandsWork, l.giveOrder(word, node))
		}
	}
	l.check()
}
