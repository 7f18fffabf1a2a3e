package scenarios

import (
	"testing"
	"testing/synctest"

	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

// StrideOf is the distance between the storage steps that a sweep tries in this tier.
func StrideOf(t *testing.T, quick, long int) int {
	if testtier.FullSize() {
		return 1
	}
	return testtier.Pick(t, quick, long)
}

// BothSuites runs f under each suite.
func BothSuites(t *testing.T, f func(t *testing.T, opts ...taetest.Option)) {
	t.Run("tae1", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t) }) })
	t.Run("tae3", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t, taetest.WithTAE3()) }) })
}

// Suites is for behaviour that the suites share. Generating tae3 keys costs ten times as
// much, so the race detector's run does not repeat f under tae3.
func Suites(t *testing.T, f func(t *testing.T, opts ...taetest.Option)) {
	t.Run("tae1", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t) }) })
	t.Run("tae3", func(t *testing.T) {
		SkipIfShort(t)
		synctest.Test(t, func(t *testing.T) { f(t, taetest.WithTAE3()) })
	})
}

// SkipIfShort keeps a test that mostly computes out of the race detector's run.
func SkipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("too slow with the race detector")
	}
}
