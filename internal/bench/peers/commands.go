//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
)

const keyset = "default"

func (c *comparison) file(name string) string { return filepath.Join(c.dir, name) }

func (c *comparison) writeFile(name string, fill func(io.Writer)) error {
	f, err := os.Create(c.file(name))
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f) // keeps the first error for Flush
	fill(w)
	return errors.Join(w.Flush(), f.Sync(), f.Close())
}

// A cluster is the nodes of one version, with the command of its client.
type cluster struct {
	*devcluster.Cluster
	client []string
}

// command returns a command line of the client.
func (c *cluster) command(args ...string) []string { return slices.Concat(c.client, args) }

// startCluster starts the recommended cluster.
func (c *comparison) startCluster(ctx context.Context, v version) (*cluster, error) {
	dir, err := os.MkdirTemp(c.dir, "")
	if err != nil {
		return nil, err
	}
	nodes, err := devcluster.Start(ctx, devcluster.Options{Dir: dir, Nodes: 4, Threshold: 2, RequireFullChecks: true, Program: c.path(v, "tae-node")})
	if err != nil {
		return nil, err
	}
	client := []string{c.path(v, "tae-client"), "--config", nodes.ClientConfig()}
	if _, err = nodes.EnsureKeyset(ctx, keyset); err == nil {
		err = awaitKeyset(ctx, client)
	}
	if err != nil {
		nodes.Stop()
		return nil, err
	}
	return &cluster{nodes, client}, nil
}

// awaitKeyset waits until the nodes have generated the keyset and a quorum serves it.
func awaitKeyset(ctx context.Context, client []string) error {
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		_, err := run(ctx, nil, append(client, "encrypt")...)
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

// batch compares the CPU time of the batch command with that of a process using the SDK.
func (c *comparison) batch(ctx context.Context) error {
	sdk, err := c.bench(ctx, now, "^tae1 .*, 128 x")
	if err != nil {
		return err
	}
	const lines = 200_000
	err = c.writeFile("encrypt.jsonl", func(w io.Writer) {
		for i := range lines {
			fmt.Fprintf(w, `{"reference":"r%d","plaintext":"%042[1]dA="}`+"\n", i)
		}
	})
	if err != nil {
		return err
	}
	nodes, err := c.startCluster(ctx, now)
	if err != nil {
		return err
	}
	defer nodes.Stop()
	outputs := map[string]string{"encrypt": "decrypt.jsonl", "decrypt": "opened.jsonl"}
	for _, op := range operations {
		redirected := append([]string{"sh", "-c", `exec "$@" < "$0"`, c.file(op + ".jsonl")}, nodes.client...)
		used, err := run(ctx, nil, append(redirected, "batch", op, "-o", c.file(outputs[op]))...)
		if err != nil {
			return err
		}
		perLine, name := float64(used.cpu.Microseconds())/float64(lines), "`batch "+op+"`, client CPU "
		c.add(now, name+"per line in µs", perLine)
		c.add(now, name+"÷ that of the SDK", perLine/sdk.find("tae1", op, 128, 10).ClientCPU.Median)
	}
	return nil
}
