//go:build linux

// Command peers prints the table of docs/design/performance.md: this tree against age,
// Vault and DiSE. Run it from the repository's root on an idle machine, with age,
// age-keygen, vault and wrk on PATH. It needs 2 GiB of temporary disk space and 3.1 GiB
// in /dev/shm. With the directory of the previous release's programs in TEST_TAE_E2E_OLD, the
// agent is also compared with these.
//
// With -release it prints ratios to the latest release instead. It then needs no other program,
// but 3.5 GiB in /dev/shm.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
)

const (
	peerSections    = "agent,full,agent3,streams,files,batch,tae1,bytes,tae3,rotation"
	releaseSections = "layers,rotation,tae1,epochs,format1"
)

var (
	rounds  = flag.Int("rounds", 5, "how often each row is measured")
	release = flag.Bool("release", false, "compare with the latest release; its sections are "+releaseSections)
	plot    = flag.String("svg", "", "file for the plot of the section layers: decryption rate against rotations")
)

// A comparison is one run. Its sections add values to the table.
type comparison struct {
	programs
	table
	dir string // temporary
}

func main() {
	only := flag.String("only", peerSections, "sections to measure; empty only builds the programs")
	flag.Parse()
	if *release && *only == peerSections {
		*only = releaseSections
	}
	if err := compare(strings.Fields(strings.ReplaceAll(*only, ",", " "))); err != nil {
		log.Fatal(err)
	}
}

func compare(names []string) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c := new(comparison)
	agent := func(subject, benchmark string) func(context.Context) error {
		return repeated(func(ctx context.Context) error { return c.againstVault(ctx, subject, benchmark) })
	}
	sections := map[string]func(context.Context) error{
		"agent": agent("agent", "AgentAgainstVault"), "full": agent("2 of 4 with full checks,", "FullChecks"), "agent3": agent("tae3 agent", "AgentTAE3"),
		"streams": c.streams, "files": c.files, "batch": repeated(c.batch),
		"tae1": repeated(c.tae1), "bytes": c.bytes, "tae3": repeated(c.tae3), "rotation": repeated(c.rotation),
	}
	commit, report := "", c.print
	if *release {
		commit, report = latestRelease, c.printRatios
		sections = map[string]func(context.Context) error{
			"layers": c.layers, "rotation": inTurn(c.rotationRatios), "tae1": inTurn(c.tae1Ratios), "epochs": c.epochs, "format1": c.format1,
		}
	}
	if *plot != "" && !slices.Contains(names, "layers") {
		return errors.New("-svg needs -release and its section layers")
	}
	if i := slices.IndexFunc(names, func(name string) bool { return sections[name] == nil }); i >= 0 {
		return fmt.Errorf("unknown section %q; choose from %q", names[i], slices.Sorted(maps.Keys(sections)))
	}
	log.Print("building")
	if err := c.build(ctx, commit); err != nil {
		return err
	}
	if c.dir, err = os.MkdirTemp("", "tae-peers-"); err != nil {
		return err
	}
	defer os.RemoveAll(c.dir)
	defer report(os.Stdout)
	for _, name := range names {
		log.Print("measuring ", name)
		if failure := sections[name](ctx); failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, failure))
		}
	}
	return err
}

func repeated(measure func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for range *rounds {
			if err := measure(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// inTurn alternates between the versions, so that a drift of the machine affects both. They
// take turns in going first.
func inTurn(measure func(context.Context, version) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for round := range *rounds {
			for _, v := range turnOrder(round) {
				if err := measure(ctx, v); err != nil {
					return err
				}
			}
		}
		return nil
	}
}

// turnOrder returns the versions in the order in which they run in a round.
func turnOrder(round int) []version {
	if round%2 == 0 {
		return []version{before, now}
	}
	return []version{now, before}
}
