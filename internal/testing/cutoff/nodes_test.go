package cutoff_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/rotate"
	"github.com/tae/tae/client/transit"
	"github.com/tae/tae/compute"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/testing/cutoff"
	"github.com/tae/tae/internal/testing/faultycluster"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/volume"
)

var plaintext = bytes.Repeat([]byte("backup "), 20_000)

const datasetFile = "keyset: default\nmin_rows: 1\ntables:\n- {name: hr, source: %q, columns: [wage 0 300]}\n"

func open(t *testing.T, configFile string, options ...client.Option) *client.Client {
	options = append(options, client.WithConfigFile(configFile), client.WithLogger(slog.New(slog.DiscardHandler)))
	c, err := client.Open(t.Context(), options...)
	must.Succeed(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// upload returns what arrives at the other end of a pipe.
func upload(ctx context.Context, k *client.Keyset) ([]byte, error) {
	r, w := io.Pipe()
	go func() {
		encrypting := k.EncryptWriter(ctx, w, nil)
		defer encrypting.Abort()
		_, err := encrypting.Write(plaintext)
		if err == nil {
			err = encrypting.Close()
		}
		w.CloseWithError(err)
	}()
	return io.ReadAll(r)
}

func download(ctx context.Context, k *client.Keyset, object []byte) error {
	r, err := k.DecryptReader(ctx, bytes.NewReader(object), nil)
	if err != nil {
		return err
	}
	defer r.Close()
	got, err := io.ReadAll(r)
	if err == nil && !bytes.Equal(got, plaintext) {
		return errWrong
	}
	return err
}

var errWrong = errors.New("the call has succeeded with a wrong result")

func firstError(results []client.Result, err error) error {
	if err != nil {
		return err
	}
	return results[0].Err
}

// A nodeCall is a call of a public package that needs the nodes.
type nodeCall func(context.Context, *client.Client, *client.Keyset) error

// nodeCalls returns calls that succeed while the nodes of the cluster are within reach.
func nodeCalls(t *testing.T, cluster *faultycluster.Cluster) map[string]nodeCall {
	direct := open(t, cluster.Config).Keyset("default")
	message, err := direct.Encrypt(t.Context(), []byte("m"), nil)
	must.Succeed(t, err)
	stream, err := upload(t.Context(), direct)
	must.Succeed(t, err)
	cluster.NextEpoch(t)

	return map[string]nodeCall{
		"Encrypt": func(ctx context.Context, _ *client.Client, k *client.Keyset) error {
			_, err := k.Encrypt(ctx, nil, nil)
			return err
		},
		"CrossChecked": func(ctx context.Context, _ *client.Client, k *client.Keyset) error {
			return firstError(k.CrossChecked().EncryptBatch(ctx, make([]client.Item, 3)))
		},
		"DecryptBatch": func(ctx context.Context, _ *client.Client, k *client.Keyset) error {
			return firstError(k.DecryptBatch(ctx, []client.Item{{Data: message}}))
		},
		"EncryptWriter": func(ctx context.Context, _ *client.Client, k *client.Keyset) error {
			object, err := upload(ctx, k)
			if err == nil && download(t.Context(), direct, object) != nil {
				return errWrong
			}
			return err
		},
		"DecryptReader": func(ctx context.Context, _ *client.Client, k *client.Keyset) error { return download(ctx, k, stream) },
		"DecryptReaderAt": func(ctx context.Context, _ *client.Client, k *client.Keyset) error {
			r, err := k.DecryptReaderAt(ctx, bytes.NewReader(stream), int64(len(stream)), nil)
			if err != nil {
				return err
			}
			return r.Close()
		},
		"Rewrap": func(ctx context.Context, _ *client.Client, k *client.Keyset) error {
			return firstError(k.Rewrap(ctx, [][]byte{message}))
		},
		"transit.Encrypt": func(ctx context.Context, _ *client.Client, k *client.Keyset) error {
			_, err := transit.Encrypt(ctx, k, nil, transit.Binding{})
			return err
		},
		"rotate.Run": func(ctx context.Context, _ *client.Client, k *client.Keyset) error {
			store := new(client.MemoryStore)
			store.Put("a", message)
			_, err := rotate.Run(ctx, k, rotate.Store(store), rotate.Options{})
			return err
		},
		"volume.Create": func(ctx context.Context, _ *client.Client, k *client.Keyset) error {
			return volume.Create(ctx, k, filepath.Join(t.TempDir(), "volume"), volume.CreateOptions{Size: 4096})
		},
		"compute.Encrypt": func(ctx context.Context, c *client.Client, _ *client.Keyset) error {
			dataset, err := compute.ParseDataset(fmt.Appendf(nil, datasetFile, config.PublicKey(c.PublicKey())))
			if err != nil {
				return err
			}
			rows := &compute.Rows{Table: "hr", IDs: []string{"E1"}, Columns: map[string][]int64{"wage": {1}}}
			_, err = compute.Encrypt(ctx, c, io.Discard, dataset, "first", rows)
			if errors.Is(err, client.ErrFeature) && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
				return nil // these nodes cannot compute, and have said so
			}
			return err
		},
	}
}

func TestCutConnectionsToNodes(t *testing.T) {
	testtier.Slow(t)
	cluster := faultycluster.Start(t)
	calls := nodeCalls(t, cluster)

	cutoff.Sweep{Lasting: true, Parallel: true, Most: testtier.Pick(t, 24, 0)}.Run(t, func(l *cutoff.Line, check func(error)) {
		c := open(t, l.ForwardCluster(t, cluster.Config))
		defer c.Close()
		var running sync.WaitGroup
		for name, call := range calls {
			running.Go(func() {
				err := call(t.Context(), c, c.Keyset("default"))
				check(err)
				if errors.Is(err, errWrong) || errors.Is(err, client.ErrAuthentication) || errors.Is(err, client.ErrNotObject) {
					t.Errorf("%s: the cut passes for a fault of the data: %v", name, err)
				}
			})
		}
		running.Wait()

		nodes, err := c.Status(t.Context())
		check(err)
		for _, n := range nodes {
			check(n.Err)
		}
	})
}
