package testtier

import (
	"os"
	"runtime/debug"
)

// CollectRarely trades memory for time in the long tier and .ci/run. It is for simulations, which keep little
// and allocate much. Unlike GOGC, it does not reach the programs that tests start and measure.
func CollectRarely() {
	long := os.Getenv("TEST_TAE_LONG") != "" || ciRun() != ""
	if long && !raceDetector() && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(800)
		debug.SetMemoryLimit(2 << 30)
	}
}
