package testtier

import (
	"os"
	"runtime/debug"
	"slices"
	"strings"
)

// CollectRarely trades memory for time, except in benchmarks and with the race detector. It is for simulations,
// which keep little and allocate much. Unlike GOGC, it does not reach the programs that tests start and measure.
func CollectRarely() {
	// Its callers run before the flags are parsed.
	benchmarks := slices.ContainsFunc(os.Args, func(arg string) bool { return strings.Contains(arg, "-test.bench") })
	chosen := os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != ""
	if !benchmarks && !chosen && !raceDetector() {
		debug.SetGCPercent(800)
		debug.SetMemoryLimit(2 << 30)
	}
}
