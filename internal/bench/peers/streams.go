//go:build linux

package main

import (
	"context"
	"crypto/sha256"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"
)

const streamMiB = 512

// A streamTool returns a program's command for an operation.
type streamTool func(op string) []string

// A medium is where the output files go.
type medium struct {
	name, dir string
	disk      bool
}

func (c *comparison) streams(ctx context.Context) error {
	err := c.writeFile("plain", func(w io.Writer) { _, _ = io.CopyN(w, rand.NewChaCha8([32]byte{}), streamMiB<<20) })
	if err != nil {
		return err
	}
	if _, err := run(ctx, nil, "age-keygen", "-o", c.file("age.key")); err != nil {
		return err
	}
	memory, err := os.MkdirTemp("/dev/shm", "tae-peers-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(memory)
	nodes, err := c.startCluster(ctx, now)
	if err != nil {
		return err
	}
	defer nodes.Stop()
	if err := resetPeakMemory(); err != nil {
		return err
	}
	for _, to := range []medium{{"tmpfs", memory, false}, {"disk", c.dir, true}} {
		for round := range *rounds {
			if err := c.streamRound(ctx, nodes, to, round); err != nil {
				return err
			}
		}
	}
	return nil
}

// resetPeakMemory lowers this process's recorded peak, which its children inherit as theirs.
func resetPeakMemory() error {
	debug.FreeOSMemory()
	return os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)
}

// streamRound measures both programs. The one that runs first may have to wait for the machine to
// provide memory, so the rounds alternate.
func (c *comparison) streamRound(ctx context.Context, nodes *cluster, to medium, round int) (err error) {
	tools := [versions]streamTool{
		before: func(op string) []string { return []string{"age", "--" + op, "-i", c.file("age.key")} },
		now:    func(op string) []string { return nodes.command(op) },
	}
	var used [versions][]streamUsage
	for _, v := range turnOrder(round) {
		if used[v], err = c.roundTrip(ctx, c.file("plain"), to.dir, tools[v]); err != nil {
			return err
		}
	}
	age, own := used[before], used[now]
	c.add(now, "SHA-256 alone, MiB/s", streamMiB/timeSHA256().Seconds())
	c.add(now, "`encrypt` and `decrypt`, peak memory in MiB", max(own[0].peakMiB, own[1].peakMiB))
	for i, op := range operations {
		name, seconds := "`"+op+" -o` to "+to.name, own[i].elapsed.Seconds()
		c.add(now, name+", MiB/s", streamMiB/seconds)
		c.add(now, name+" ÷ age", age[i].elapsed.Seconds()/seconds)
		if to.disk {
			c.add(now, name+" ÷ age followed by `sync`", (age[i].elapsed+age[i].sync).Seconds()/seconds)
		}
	}
	return nil
}

type streamUsage struct {
	usage
	sync time.Duration // to make the output durable afterwards
}

// roundTrip encrypts input into dir and decrypts it again.
func (c *comparison) roundTrip(ctx context.Context, input, dir string, tool streamTool) (all []streamUsage, err error) {
	for _, op := range operations {
		output := filepath.Join(dir, op+"ed")
		defer os.Remove(output)
		used, err := run(ctx, nil, append(tool(op), "-o", output, input)...)
		if err != nil {
			return nil, err
		}
		synced, err := run(ctx, nil, "sync", output)
		if err != nil {
			return nil, err
		}
		all, input = append(all, streamUsage{used, synced.elapsed}), output
	}
	return all, nil
}

func timeSHA256() time.Duration {
	h, block, start := sha256.New(), make([]byte, 1<<20), time.Now()
	for range streamMiB {
		h.Write(block)
	}
	return time.Since(start)
}
