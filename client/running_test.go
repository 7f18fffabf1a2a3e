package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/rights"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/testing/faultycluster"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/taetest"
)

var optionsOfSuite = map[string][]taetest.Option{"tae1": nil, "tae3": {taetest.WithTAE3()}}

// A stolen and a stale node, which are a quorum, offer epoch 1 while the third is away. The client has used
// epoch 2, and may have heard of epoch 3. Control: it has only heard of epoch 2.
func TestGameStolenAndStaleNode(t *testing.T) {
	for suite, options := range optionsOfSuite {
		t.Run(suite, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newRestorable(t, options...)
				c.do("create backup")
				players := []struct {
					inEpoch2, inEpoch3 string // its calls
					goesBack           bool
					keyset             *client.Keyset
				}{
					{inEpoch2: "encrypt"},
					{inEpoch2: "encrypt", inEpoch3: "info"},
					{inEpoch3: "info decrypt"},
					{inEpoch2: "info", goesBack: true},
				}
				var first []byte
				for i := range players {
					running := c.Client("app")
					first, players[i].keyset = c.encrypt(running), running.Keyset("default")
				}
				c.do("rotate")
				second := c.encrypt(c.Client("app"))
				play := func(k *client.Keyset, calls string, object []byte) (outcomes string) {
					for call := range strings.FieldsSeq(calls) {
						outcomes += c.outcome(t.Context(), k, call, object) + "; "
					}
					return outcomes
				}
				for _, p := range players {
					play(p.keyset, p.inEpoch2, second)
				}
				c.do("rotate")
				for _, p := range players {
					play(p.keyset, p.inEpoch3, second)
				}

				c.do("restore")
				c.Stop(3)
				for _, p := range players {
					got := play(p.keyset, "encrypt decrypt info rewrap encrypt", first)
					if strings.Contains(got, "epoch 1") != p.goesBack {
						t.Errorf("after %q and %q: got %s", p.inEpoch2, p.inEpoch3, got)
					}
				}
			})
		})
	}
}

// Members say what rights a client has whichever epoch they hold. So that must not tie it to one that they lack.
func TestQueryServesNoEpoch(t *testing.T) {
	for suite, options := range optionsOfSuite {
		synctest.Test(t, func(t *testing.T) {
			c := newRestorable(t, options...)
			c.do("create backup rotate")
			running := c.Client("app")
			c.outcome(t.Context(), running.Keyset("default"), "info", nil)
			c.do("restore")
			must.Succeed(t, inner.Of(running).WithMembers(t.Context(), "default", 0, func(g inner.Group) error {
				_, first := g.Call(t.Context(), 1, rights.Request())
				_, second := g.Call(t.Context(), 2, rights.Request())
				return errors.Join(first, second)
			}))
			if got := c.outcome(t.Context(), running.Keyset("default"), "encrypt", nil); got != "m in epoch 1" {
				t.Errorf("%s: got %q", suite, got)
			}
		})
	}
}

// A server uses the old client until Reload has returned, and for the requests under way even longer.
func TestReloadKeepsLaterEpochs(t *testing.T) {
	cluster := faultycluster.Start(t)
	old := openCluster(t, cluster)
	cluster.Configure(t, "timeout: 77s\n")
	next, err := old.Reload(t.Context())
	must.Succeed(t, err)
	defer next.Close()
	cluster.NextEpoch(t)
	encryptNumbers(t, old.Keyset("default"), 1)
	if epoch := next.Certificates().Known("default").Epoch; epoch != 2 {
		t.Errorf("the new client would encrypt under epoch %d, want 2", epoch)
	}
}

// atEnd is an empty source that calls a function when it is read.
type atEnd func()

func (f atEnd) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// While the input is read, a cluster file puts strangers in the place of n3. With two of them, the minimum
// threshold is 3, which rules the certificate out. With one, it merely names a leaver.
func TestStreamUnderDiscardedCertificate(t *testing.T) {
	for kind, encrypt := range map[string]func(*client.Keyset, *os.File, io.Reader) error{
		"file": func(k *client.Keyset, dst *os.File, src io.Reader) error {
			return k.EncryptFile(t.Context(), dst, src, nil)
		},
		"pipe": func(k *client.Keyset, dst *os.File, src io.Reader) error {
			w := k.EncryptWriter(t.Context(), dst, nil)
			_, err := io.Copy(w, src)
			return errors.Join(err, w.Close())
		},
	} {
		for strangers, want := range map[int]error{1: nil, 2: client.ErrEpoch} {
			cluster := faultycluster.Start(t)
			cluster.Configure(t, "encryption_checks: none\n")
			c := openCluster(t, cluster)
			path := filepath.Join(filepath.Dir(cluster.Config), "cluster.yaml")
			file, err := config.Loader{}.Cluster(path)
			must.Succeed(t, err)
			others, err := config.Loader{}.Cluster(filepath.Join(filepath.Dir(faultycluster.Start(t).Config), "cluster.yaml"))
			must.Succeed(t, err)
			file.Members = file.Members[:2]
			for i, m := range others.Members[:strangers] {
				m.Index, m.Name = 3+i, fmt.Sprint("n", 4+i)
				file.Members = append(file.Members, m)
			}
			install := atEnd(func() {
				saved := file.Save(path)
				if _, err := c.Reload(t.Context()); saved != nil || err != nil {
					t.Error(saved, err)
				}
			})

			dst, err := os.Create(filepath.Join(t.TempDir(), "object"))
			must.Succeed(t, err)
			err = encrypt(c.Keyset("default"), dst, io.MultiReader(bytes.NewReader(make([]byte, 2<<20)), install))
			if !errors.Is(err, want) {
				t.Errorf("%s, %d strangers: got the error %v, want %v", kind, strangers, err, want)
			}
			must.Succeed(t, dst.Close())
		}
	}
}
