//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/bench"
	"github.com/tae/tae/internal/bench/stats"
	"github.com/tae/tae/internal/cli/devcluster"
)

const (
	layeredMiB   = 256
	maxRotations = 60
	rotationStep = 10 // between the points of the plot
)

// comparedAt has the numbers of rotations at which the release is measured too.
var comparedAt = []int{0, 10, maxRotations}

func (c *comparison) tae1Ratios(ctx context.Context, v version) error {
	r, err := c.bench(ctx, v, "^tae1.*(B|grouped)$", "--batch=128", "--singles=128")
	if err != nil {
		return err
	}
	for _, op := range operations {
		name := "tae1 " + op
		c.add(v, name+", batches of 128, 1000/s", r.rate("tae1", op, 128, 10))
		c.add(v, name+", batches of 128, CPU per item in µs", r.find("tae1", op, 128, 10).CPU.Median)
		c.add(v, name+", 128 callers, 1000/s", r.rate("tae1", op, 1, 128))
		c.add(v, name+", one caller, p50 in µs", r.find("tae1", op, 1, 1).P50.Median)
	}
	return nil
}

func (c *comparison) rotationRatios(ctx context.Context, v version) error {
	r, err := c.bench(ctx, v, "^tae1 rotate.*B$", "rotate", "--mib=1")
	if err != nil {
		return err
	}
	checked := r.find("tae1", "rotate", 128, 1)
	c.add(v, "checked rotation, 1000/s", checked.ItemsPerSecond.Median/1000)
	c.add(v, "checked rotation, CPU per object in µs", checked.CPU.Median)
	return nil
}

// withClusters calls f with a running cluster of each version.
func (c *comparison) withClusters(ctx context.Context, f func([versions]*cluster) error) (err error) {
	var clusters [versions]*cluster
	for v := range versions {
		if clusters[v], err = c.startCluster(ctx, v); err != nil {
			return err
		}
		defer clusters[v].Stop()
	}
	return f(clusters)
}

// newEpoch rotates the keyset, and waits until every node serves the new epoch.
func (c *cluster) newEpoch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	_, err := devcluster.NewEpoch(ctx, c.NodeDirs(), keyset)
	return err
}

// epochs times the encryption of a few bytes by a new process, which has to learn all epochs.
func (c *comparison) epochs(ctx context.Context) error {
	const (
		message = "a small secret"
		runs    = 9 // in a round, because one is too short to be steady
	)
	if err := os.WriteFile(c.file("small"), []byte(message), 0o600); err != nil {
		return err
	}
	return c.withClusters(ctx, func(clusters [versions]*cluster) error {
		for _, nodes := range clusters {
			for range maxRotations {
				if err := nodes.newEpoch(ctx); err != nil {
					return err
				}
			}
		}
		return inTurn(func(ctx context.Context, v version) error {
			var file, pipe []float64
			for range runs {
				fromFile, fileErr := run(ctx, nil, clusters[v].command("encrypt", c.file("small"))...)
				fromPipe, pipeErr := runOn(ctx, strings.NewReader(message), nil, clusters[v].command("encrypt")...)
				if err := errors.Join(fileErr, pipeErr); err != nil {
					return err
				}
				file, pipe = append(file, 1000*fromFile.elapsed.Seconds()), append(pipe, 1000*fromPipe.elapsed.Seconds())
			}
			name := fmt.Sprintf("small `encrypt`, %d live epochs, ", maxRotations+1)
			c.add(v, name+"from a file, ms", stats.Median(file))
			c.add(v, name+"from a pipe, ms", stats.Median(pipe))
			c.add(v, name+"pipe ÷ file", stats.Median(pipe)/stats.Median(file))
			return nil
		})(ctx)
	})
}

// A layeredRun is one file of each version on its way through the epochs. The files are in
// memory, so that no disk limits the rates.
type layeredRun struct {
	*comparison
	clusters [versions]*cluster
	memory   string
	rates    map[int][]float64 // of this tree by rotations, one per round
}

func (l *layeredRun) object(v version) string { return filepath.Join(l.memory, fmt.Sprint(v, ".tae")) }

// snapshot names the copy of a file after some rotations.
func (l *layeredRun) snapshot(v version, rotations int) string {
	return fmt.Sprint(l.object(v), ".", rotations)
}

// measuredAt reports whether a version's file is decrypted after this many rotations.
func measuredAt(v version, rotations int) bool {
	return slices.Contains(comparedAt, rotations) || v == now && rotations%rotationStep == 0
}

// layers times the decryption of a layered file against the number of its rotations.
func (c *comparison) layers(ctx context.Context) error {
	err := c.writeFile("plain", func(w io.Writer) { _, _ = io.CopyN(w, rand.NewChaCha8([32]byte{}), layeredMiB<<20) })
	if err != nil {
		return err
	}
	l := &layeredRun{comparison: c, rates: map[int][]float64{}}
	if l.memory, err = os.MkdirTemp("/dev/shm", "tae-peers-"); err != nil {
		return err
	}
	defer os.RemoveAll(l.memory)
	err = c.withClusters(ctx, func(clusters [versions]*cluster) error {
		l.clusters = clusters
		for rotations := range maxRotations + 1 {
			if err := l.advance(ctx, rotations); err != nil {
				return err
			}
			if err := l.takeSnapshots(rotations); err != nil {
				return err
			}
		}
		return l.measureAll(ctx)
	})
	if err != nil || *plot == "" {
		return err
	}
	chart := bench.Chart{Title: "Decryption of a layered file", XLabel: "rotations", YLabel: "MiB a second", Linear: true}
	for rotations, rates := range l.rates {
		chart.Add("to /dev/null", float64(rotations), stats.Median(rates))
	}
	var svg bytes.Buffer
	if err := bench.PlotCharts(&svg, chart); err != nil {
		return err
	}
	return os.WriteFile(*plot, svg.Bytes(), 0o644)
}

// advance creates the files, or moves them to a new epoch.
func (l *layeredRun) advance(ctx context.Context, rotations int) error {
	for _, v := range turnOrder(rotations) {
		nodes := l.clusters[v]
		if rotations == 0 {
			if _, err := run(ctx, nil, nodes.command("encrypt", "--mode=layered", "-o", l.object(v), l.file("plain"))...); err != nil {
				return err
			}
			continue
		}
		if err := nodes.newEpoch(ctx); err != nil {
			return err
		}
		used, err := run(ctx, nil, nodes.command("rotate", l.object(v))...)
		if err != nil {
			return err
		}
		l.add(v, "`rotate` of a layered file on tmpfs, MiB/s", layeredMiB/used.elapsed.Seconds())
	}
	return nil
}

func (l *layeredRun) takeSnapshots(rotations int) error {
	for v := range versions {
		if !measuredAt(v, rotations) {
			continue
		}
		if err := overwrite(l.snapshot(v, rotations), l.object(v)); err != nil {
			return err
		}
	}
	return nil
}

// overwrite copies a file into the pages of another of the same length. Both versions then
// read the same memory: two files on tmpfs can differ by several percent in the time to read them.
func overwrite(to, from string) error {
	src, err := os.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	n, err := io.Copy(dst, src)
	return errors.Join(err, dst.Truncate(n), dst.Close())
}

// measureAll decrypts every snapshot in each round, so that a drift of the machine affects all
// points of the plot alike. The versions take turns in going first.
func (l *layeredRun) measureAll(ctx context.Context) error {
	if err := resetPeakMemory(); err != nil {
		return err
	}
	for round := range *rounds {
		for rotations := range maxRotations + 1 {
			for _, v := range turnOrder(round) {
				if !measuredAt(v, rotations) {
					continue
				}
				if err := l.measure(ctx, v, rotations); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// measure decrypts one snapshot. Outside comparedAt, it only adds to the plot.
func (l *layeredRun) measure(ctx context.Context, v version, rotations int) error {
	input, output := filepath.Join(l.memory, "encrypted"), filepath.Join(l.memory, "decrypted")
	if err := overwrite(input, l.snapshot(v, rotations)); err != nil {
		return err
	}
	toNull, err := run(ctx, nil, l.clusters[v].command("decrypt", input)...)
	if err != nil {
		return err
	}
	nullRate := layeredMiB / toNull.elapsed.Seconds()
	if v == now {
		l.rates[rotations] = append(l.rates[rotations], nullRate)
	}
	if !slices.Contains(comparedAt, rotations) {
		return nil
	}
	defer os.Remove(output)
	toFile, err := run(ctx, nil, l.clusters[v].command("decrypt", "-o", output, input)...)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("`decrypt` after %d rotations", rotations)
	l.add(v, name+" to /dev/null, MiB/s", nullRate)
	l.add(v, name+" to /dev/null, CPU in s", toNull.cpu.Seconds())
	l.add(v, name+" to tmpfs, MiB/s", layeredMiB/toFile.elapsed.Seconds())
	l.add(v, name+", peak memory in MiB", max(toNull.peakMiB, toFile.peakMiB))
	return nil
}
