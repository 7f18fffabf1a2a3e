// Command timing looks for secrets in the time that operations take, in the manner of
// dudect (Reparaz, Balasch, Verbauwhede: Dude, is my code constant time?, DATE 2017). Two
// classes of secrets are measured in random order; Welch's t-test says whether their times
// differ. It can find a leak on this machine and with this compiler; it cannot show that
// there is none. It is no test of `go test ./...`, since its answer depends on how quiet the
// machine is.
//
//	go run ./internal/testing/timing [-samples 20000]
//
// It ends with 1 when an operation is flagged, or when the control is not: a comparison that
// stops at the first difference.
package main

import (
	"flag"
	"fmt"
	"math"
	"os"
)

// rounds is how often an operation is measured. A leak shows each time, in the same
// direction; a disturbance does not.
const rounds = 3

func main() {
	samples := flag.Int("samples", 20_000, "measurements of a quick operation in one round")
	flag.Parse()
	fmt.Printf("%-28s %10s %10s  %s\n", "operation", "ns", "t", "verdict")
	bad := false
	for _, target := range targets() {
		ok, err := report(target, *samples)
		if err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", target.name, err)
			os.Exit(1)
		}
		bad = bad || !ok
	}
	if bad {
		os.Exit(1)
	}
}

// report measures one operation and prints a line. It reports whether the result is as it
// should be.
func report(target target, samples int) (bool, error) {
	run, err := target.prepare()
	if err != nil {
		return false, err
	}
	measure(run, 200, target.repeat) // warm up
	var least, mean float64
	for round := range rounds {
		data := measure(run, max(1000, samples/target.cost), target.repeat)
		t := worst(data)
		mean = data.mean()
		if round == 0 || math.Abs(t) < math.Abs(least) {
			least = t
		}
		if t*least < 0 {
			least = 0 // now this class is slower, now that
		}
	}
	flagged := math.Abs(least) > threshold
	verdict := "no difference found"
	if flagged {
		verdict = "TIME DEPENDS ON THE SECRET"
	}
	if target.control {
		verdict += " (control: must depend)"
	}
	fmt.Printf("%-28s %10.0f %10.1f  %s\n", target.name, mean/float64(target.repeat), least, verdict)
	return flagged == target.control, nil
}
