package trust

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/nodelist"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/sdk/quorum"
	"github.com/tae/tae/protocol"
)

var errNoQuorum = errors.New("no quorum")

var testErrors = Errors{
	Dispute:   errors.New("nodes disagree"),
	Epoch:     errors.New("unknown epoch"),
	Unseen:    func(_ string, _ int, results []quorum.Result) error { return noQuorum(results) },
	TooFew:    func(_, _ int, results []quorum.Result) error { return noQuorum(results) },
	Retryable: func(err error) bool { return errors.Is(err, errNoQuorum) },
}

func noQuorum(results []quorum.Result) error {
	errs := []error{errNoQuorum}
	for _, r := range results {
		errs = append(errs, r.Err)
	}
	return errors.Join(errs...)
}

func listOf(keys [][32]byte) *nodelist.List {
	list := &nodelist.List{MinThreshold: config.MinThreshold(len(keys))}
	for i, key := range keys {
		list.Nodes = append(list.Nodes, nodelist.Node{Name: fmt.Sprint("n", i+1), Key: key})
	}
	return list
}

// hostClient is as much of a quorum.Client as a view's requests need.
type hostClient struct {
	quorum.Client
	host *p2p.Host
}

func (c *hostClient) Call(ctx context.Context, place int, req []byte) ([]byte, error) {
	return c.host.Call(ctx, place, req)
}

func (c *hostClient) Sent(context.Context, []byte) bool { return false }

type option func(*Config)

func loggingTo(w io.Writer) option {
	return func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(w, nil)) }
}

// config reads the stage's files.
func (s *stage) config() Config {
	file, err := config.LoadClient(s.path("client.yaml"), nil)
	s.check(err)
	cluster, err := config.LoadCluster(file.Cluster)
	s.check(err)
	return Config{Nodes: nodelist.FromCluster(cluster), Cluster: cluster, ClusterFile: file.Cluster, File: s.path("client.yaml"),
		MinThreshold: file.MinThreshold, Pinned: !file.Follows(), Logger: slog.New(slog.DiscardHandler), Errors: testErrors}
}

// open returns the view of a client that is connected to its nodes.
func (s *stage) open(opts ...option) *View {
	c := s.config()
	for _, opt := range opts {
		opt(&c)
	}
	client := new(hostClient)
	v, err := New(c, quorum.NewSender(client), nil)
	s.check(err)
	client.host, err = p2p.New(p2p.Config{Key: stageKey('a'), Nodes: v.Peers()})
	s.check(err)
	life, end := context.WithCancel(context.Background())
	v.Connect(life, client.host)
	s.stops[v] = sync.OnceFunc(func() {
		end()
		v.Wait()
		s.check(client.host.Close())
	})
	s.t.Cleanup(s.stops[v])
	for _, place := range v.Listed() {
		_, err := client.Call(s.t.Context(), place, protocol.StatusRequest())
		s.check(err)
	}
	return v
}

func (s *stage) close(v *View) { s.stops[v]() }

// reload applies the cluster file again.
func (s *stage) reload(v *View) error {
	cluster, err := config.LoadCluster(s.path("cluster.yaml"))
	if err != nil {
		return err
	}
	return v.SetCluster(cluster)
}
