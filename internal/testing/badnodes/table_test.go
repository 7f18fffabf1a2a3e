//go:build system

package badnodes

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/testing/testtier"
)

// patience is how long one caller may take, in simulated time. It is far below the client's timeout,
// so a use fails if it waits for the bad node.
const patience = 10 * time.Second

func TestEveryUseSurvivesEveryFault(t *testing.T) {
	for _, u := range uses {
		for _, f := range faults {
			for _, bad := range testtier.Pick(t, []int{1}, []int{1, 2, 3}) { // a computation begins with these three
				t.Run(fmt.Sprintf("%s/%s/n%d", u.name, f.name, bad), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { testCell(t, u, f, bad) })
				})
			}
		}
	}
}

func testCell(t *testing.T, u use, f fault, bad int) {
	c := newCluster(t, bad)
	call := u.prepare(t, c)
	c.fault.Store(&f)
	runCallers(t, u, call)

	if c.affected.Load() == 0 {
		t.Error("no request has met the fault")
	}
}

func runCallers(t *testing.T, u use, call func(caller int) error) {
	var callers sync.WaitGroup
	for caller := range u.callers {
		callers.Go(func() {
			began := time.Now()
			if err := call(caller); err != nil {
				t.Errorf("%s, caller %d: %v", u.name, caller, err)
			}
			if took := time.Since(began); took > patience {
				t.Errorf("%s, caller %d took %v, want at most %v", u.name, caller, took, patience)
			}
		})
		time.Sleep(3 * time.Millisecond) // less than a round trip, so the callers overlap in every phase
	}
	callers.Wait()
}
