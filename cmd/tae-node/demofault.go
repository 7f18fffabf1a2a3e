package main

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/protocol"
)

// faultyLink flips a bit in n4's encrypt responses as they reach the client, so that the
// daemon needs no way to misbehave.
type faultyLink struct{ *p2p.Host }

// A client asks the three nearest nodes, so n1 is made distant. Otherwise n4 might not be among them.
const distanceOfN1 = 50 * time.Millisecond

func (l faultyLink) Call(ctx context.Context, node int, req []byte) ([]byte, error) {
	if node == 1 {
		time.Sleep(distanceOfN1)
	}
	answer, err := l.Host.Call(ctx, node, req)
	if err == nil && node == 4 && protocol.RequestOp(req) == protocol.OpEncrypt {
		answer[len(answer)-1] ^= 1
	}
	return answer, err
}

// faultyNode encrypts batches through a faultyLink, until the client has asked n4 and blames it.
func (d *demo) faultyNode(ctx context.Context) error {
	host, err := dialCluster(d.cluster.ClientConfig())
	if err != nil {
		return err
	}
	defer host.Close()
	var blamed atomic.Bool
	hook := client.Hook{OnDispute: func(dispute client.Dispute) {
		if slices.Equal(dispute.Faulty, []string{"n4"}) {
			blamed.Store(true)
		}
	}}
	c, err := client.Open(ctx, client.WithConfigFile(d.cluster.ClientConfig()), client.WithTransport(faultyLink{host}),
		client.WithHook(hook), client.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	defer c.Close()
	for !blamed.Load() {
		if err := d.batch(ctx, c.Keyset("default")); err != nil {
			return err
		}
	}
	return nil
}

// dialCluster returns the transport that a client with this configuration would use.
func dialCluster(file string) (*p2p.Host, error) {
	settings, err := config.LoadClient(file, nil)
	if err != nil {
		return nil, err
	}
	cluster, err := config.LoadCluster(settings.Cluster)
	if err != nil {
		return nil, err
	}
	key, err := config.LoadClientKey(settings.KeyFile)
	if err != nil {
		return nil, err
	}
	var peers []p2p.Peer
	for i, m := range cluster.Members {
		peers = append(peers, p2p.Peer{Index: i + 1, Name: m.Name, Key: m.Key[:], Addrs: m.Addrs})
	}
	return p2p.New(p2p.Config{Key: key, Nodes: peers})
}
