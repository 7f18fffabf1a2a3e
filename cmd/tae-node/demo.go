package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

func demoCommand() *cobra.Command {
	var keep bool
	c := &cobra.Command{
		Use:   "demo",
		Short: "Demonstrate encryption, rotation and a break-in on a temporary cluster",
		Long: `Run a demonstration on a temporary 2-of-4 cluster with full checks. A client encrypts and
decrypts, nodes fail, and keys are rotated. Then a node is stolen: it is outvoted, blocked
and replaced, until a copy of its disk is useless. Exits 0 only if every check passes.`,
		Args: cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := devcluster.CheckSystem(runtime.GOOS); err != nil {
				return err
			}
			dir, err := os.MkdirTemp("", "tae-demo-")
			if err != nil {
				return err
			}
			d := &demo{out: c.OutOrStdout(), dir: dir, begun: time.Now()}
			err = d.run(c.Context())
			if keep {
				fmt.Fprintln(d.out, "kept", dir)
			} else if rmErr := os.RemoveAll(dir); err == nil {
				err = rmErr
			}
			if err == nil {
				fmt.Fprintf(d.out, "all checks passed in %v\n", time.Since(d.begun).Round(time.Millisecond))
			}
			return err
		},
	}
	c.Flags().BoolVar(&keep, "keep", false, "keep the cluster's directory")
	return c
}

type demoStep struct {
	text string
	f    func() error
}

// demo runs steps and prints what they do and how long they take.
type demo struct {
	out     io.Writer
	dir     string
	begun   time.Time
	cluster *devcluster.Cluster
	app     *client.Client
	keys    *client.Keyset
	file    []byte
}

const (
	demoNodes = 4
	demoFile  = 8 << 20
	demoBatch = 128
	demoGuest = "guest"

	// demoStepLimit is for each step, so that a slow machine can finish.
	demoStepLimit = 2 * time.Minute
	// demoLimit is never reached. A deadline turns off the shorter default limits of clients and
	// clusters, whose errors could pass for a refusal.
	demoLimit = 2 * time.Hour
)

// step runs f, which uses ctx. It calls stop if that takes too long.
func (d *demo) step(ctx context.Context, stop context.CancelCauseFunc, text string, f func() error) error {
	begun := time.Now()
	limit := time.AfterFunc(demoStepLimit, func() { stop(context.DeadlineExceeded) })
	err := f()
	limit.Stop()
	if ctx.Err() != nil {
		err = context.Cause(ctx) // the step's own result shows nothing then
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		fmt.Fprintf(d.out, "TIMEOUT  %s\n", text)
		return fmt.Errorf("timed out after %v in one step, so its check has neither passed nor failed; try again when the machine is less busy: %w",
			time.Since(begun).Round(time.Second), err)
	case errors.Is(err, context.Canceled):
		return err
	case err != nil:
		fmt.Fprintf(d.out, "FAILED  %s\n", text)
		return fmt.Errorf("%s: %w", text, err)
	}
	fmt.Fprintf(d.out, "%9.1f ms  %s\n", float64(time.Since(begun).Microseconds())/1000, text)
	return nil
}

func (d *demo) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, demoLimit)
	defer cancel()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	defer func() {
		if d.app != nil {
			d.app.Close()
		}
		if d.cluster != nil {
			d.cluster.Stop()
		}
	}()
	d.file = make([]byte, demoFile)
	_, _ = rand.Read(d.file)
	object := filepath.Join(d.dir, "file.tae")
	var message []byte
	encryption := []demoStep{
		{"start four node processes on loopback, each with its own directory and passphrase", func() error { return d.start(ctx) }},
		{"create keyset \"default\" (tae1) without a dealer: any two nodes decrypt, and none holds all keys", func() error { return d.makeKeys(ctx) }},
		{"encrypt a message, and compare the responses of three nodes", func() (err error) {
			message, err = d.keys.Encrypt(ctx, []byte("a short message"), []byte("context"))
			return err
		}},
		{"encrypt a file of 8 MiB", func() error { return d.encryptFile(ctx, d.keys, object) }},
		{"decrypt the file and compare", func() error { return d.decryptFile(ctx, d.keys, object) }},
		{"encrypt and decrypt a batch of 128 messages", func() error { return d.batch(ctx, d.keys) }},
		{"reject the message when the associated data differs", func() error {
			_, err := d.keys.Decrypt(ctx, message, []byte("other context"))
			return expect(err, client.ErrAuthentication)
		}},
		{"deny a client that lacks the decrypt permission", func() error { return d.guest(ctx, message) }},
		{"create and use keyset \"verified\" (tae3), whose responses carry proofs", func() error { return d.verified(ctx) }},
	}
	failures := []demoStep{
		{"stop n5, and encrypt the file with the other three", func() error {
			d.cluster.StopNode(5)
			return d.encryptFile(ctx, d.keys, object)
		}},
		{"stop n3, and decrypt it with the other two", func() error {
			d.cluster.StopNode(3)
			return d.decryptFile(ctx, d.keys, object)
		}},
		{"stop n2, and fail to decrypt it with n1 alone", func() error {
			d.cluster.StopNode(2)
			return expect(d.decryptFile(ctx, d.keys, object), client.ErrQuorum)
		}},
	}
	for _, part := range []struct {
		heading string
		steps   []demoStep
	}{
		{"Encryption", encryption},
		{"Rotation", slices.Concat(d.rotation(ctx, "default", "tae1", "layered"), d.rotation(ctx, "verified", "tae3", "sealed"))},
		{"A break-in", d.breakInSteps(ctx)},
		{"Node failures", failures},
	} {
		fmt.Fprintln(d.out, part.heading)
		for _, s := range part.steps {
			if err := d.step(ctx, stop, s.text, s.f); err != nil {
				return err
			}
		}
		fmt.Fprintln(d.out)
	}
	return nil
}

func expect(err, want error) error {
	switch {
	case errors.Is(err, want):
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return err
	}
	return fmt.Errorf("got %v, expected: %w", err, want)
}

func (d *demo) start(ctx context.Context) (err error) {
	d.cluster, err = devcluster.Start(ctx, devcluster.Options{Dir: d.dir, Nodes: demoNodes, Threshold: demoThreshold, RequireFullChecks: true, Backups: true, Guests: []string{demoGuest}})
	return err
}

func (d *demo) makeKeys(ctx context.Context) error {
	if err := makeDefault(ctx, d.cluster, demoLimit); err != nil {
		return err
	}
	var err error
	if d.app, err = client.Open(ctx, client.WithConfigFile(d.cluster.ClientConfig()), client.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
		return err
	}
	d.keys = d.app.Keyset("default")
	return nil
}

func (d *demo) encryptFile(ctx context.Context, keys *client.Keyset, path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	if err := keys.EncryptFile(ctx, f, bytes.NewReader(d.file), nil); err != nil {
		f.Close()
		return err
	}
	return f.Close()
}

func (d *demo) decryptFile(ctx context.Context, keys *client.Keyset, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := keys.DecryptReader(ctx, f, nil)
	if err != nil {
		return err
	}
	got, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, d.file) {
		return errors.New("the decrypted file differs")
	}
	return nil
}

// batch encrypts messages with writer, and decrypts them as the application.
func (d *demo) batch(ctx context.Context, writer *client.Keyset) error {
	var items, objects []client.Item
	for i := range demoBatch {
		items = append(items, client.Item{Data: fmt.Appendf(nil, "record %d", i), AAD: []byte("table")})
	}
	sealed, err := writer.EncryptBatch(ctx, items)
	if err != nil {
		return err
	}
	for i, r := range sealed {
		if r.Err != nil {
			return fmt.Errorf("item %d: %w", i, r.Err)
		}
		objects = append(objects, client.Item{Data: r.Data, AAD: []byte("table")})
	}
	opened, err := d.keys.DecryptBatch(ctx, objects)
	if err != nil {
		return err
	}
	for i, r := range opened {
		if r.Err != nil || !bytes.Equal(r.Data, items[i].Data) {
			return fmt.Errorf("item %d did not decrypt correctly: %w", i, r.Err)
		}
	}
	return nil
}

// verified makes a keyset of suite tae3 on the same nodes.
func (d *demo) verified(ctx context.Context) error {
	k, err := admin.CreateKeyset(ctx, d.cluster.NodeDirs()[0], node.NewKeyset{Name: "verified", Suite: protocol.SuiteTAE3, Threshold: 2, Modes: []string{"sealed"}})
	if err != nil {
		return err
	}
	if err := waitAllServing(ctx, d.cluster, k); err != nil {
		return err
	}
	keys := d.app.Keyset(k.Name)
	object, err := keys.Encrypt(ctx, []byte("verified"), nil)
	if err != nil {
		return err
	}
	got, err := keys.Decrypt(ctx, object, nil)
	if err == nil && string(got) != "verified" {
		err = errors.New("the message differs")
	}
	return err
}

func (d *demo) guest(ctx context.Context, message []byte) error {
	g, err := client.Open(ctx, client.WithConfigFile(d.cluster.GuestConfig(demoGuest)))
	if err != nil {
		return err
	}
	defer g.Close()
	_, err = g.Keyset("default").Decrypt(ctx, message, []byte("context"))
	return expect(err, client.ErrDenied)
}
