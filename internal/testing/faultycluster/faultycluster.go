// Package faultycluster serves a tae1 keyset "default" on loopback from nodes that a test can make
// Byzantine. A real node has no such hook, and package taetest has no real transport, which
// commands and Reload need.
package faultycluster

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/cluster/rights"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
)

// A Cluster has three nodes, of which two are needed.
type Cluster struct {
	// Config is the path of a client.yaml.
	Config string
	// Faulty is the index of the node that flips the last bit of its values, or 0.
	Faulty atomic.Int32
	// Limited makes the nodes report a daily limit.
	Limited atomic.Bool
}

// Start starts the nodes, and stops them when the test ends.
func Start(t testing.TB) *Cluster {
	t.Helper()
	dir := t.TempDir()
	c := &Cluster{Config: filepath.Join(dir, "client.yaml")}
	app, appKey := newKey()
	cert, nodeKeys := certificate()
	check(t, cert.Prepare())
	file := &config.Cluster{Version: 1, Name: "test", Clients: map[string]config.PublicKey{"app": app}}
	keys := randomKeys(cert)
	for i, key := range nodeKeys {
		node := i + 1
		honest := server(t, cert, node, keys)
		handle := func(_ context.Context, from p2p.Caller, req []byte) []byte {
			caller := protocol.Caller{Key: protocol.ClientKey(from.Key)}
			if answer := c.describe(cert, req); answer != nil {
				return answer
			}
			answer := honest.Handle(caller, req)
			if _, usesKeys := protocol.GlanceAt(req); usesKeys && int(c.Faulty.Load()) == node {
				answer[len(answer)-1] ^= 1
			}
			return answer
		}
		host, err := p2p.New(p2p.Config{Key: key, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Clients: []ed25519.PublicKey{app[:]}, Handler: handle})
		check(t, err)
		t.Cleanup(func() { _ = host.Close() })
		file.Members = append(file.Members, config.Member{Index: node, Name: fmt.Sprint("n", node), Key: cert.Members[i], Addrs: host.Addrs()})
	}
	check(t, file.Save(filepath.Join(dir, "cluster.yaml")))
	check(t, config.SaveClientKey(filepath.Join(dir, "key"), appKey))
	c.Configure(t, "")
	return c
}

// Configure writes client.yaml with further settings.
func (c *Cluster) Configure(t testing.TB, settings string) {
	check(t, os.WriteFile(c.Config, []byte("version: 1\ncluster: cluster.yaml\nkey_file: key\n"+settings), 0o600))
}

// describe answers the requests that use no key, or returns nil.
func (c *Cluster) describe(cert *protocol.Certificate, req []byte) []byte {
	switch protocol.RequestOp(req) {
	case protocol.OpStatus:
		keyset := protocol.KeysetStatus{ID: cert.Keyset, Name: cert.Name, Suite: cert.Suite, N: 3, T: 2, Epoch: 1, Attempt: 1, State: keystate.Active.String()}
		return (&protocol.NodeStatus{Keysets: []protocol.KeysetStatus{keyset}}).Append(nil)
	case protocol.OpCapabilities:
		return Capabilities()
	case rights.Op:
		return rights.Answer(map[string][]string{cert.Name: rights.All[:]})
	case rights.OpDailyLimit:
		return rights.DailyLimitAnswer(c.Limited.Load())
	}
	return nil
}

// Capabilities returns the response of a node that reports rights and daily limits.
func Capabilities() []byte {
	stated := protocol.Capabilities{Wire: protocol.SupportedWire(), Objects: protocol.ObjectFormats(),
		Operations: append(protocol.Operations(), rights.Op, rights.OpDailyLimit)}
	return stated.Append(nil)
}

func certificate() (cert *protocol.Certificate, nodeKeys []ed25519.PrivateKey) {
	cert = &protocol.Certificate{Terms: protocol.Terms{Name: "default", Suite: protocol.SuiteTAE1, N: 3, T: 2, Modes: protocol.ModesOf(protocol.ModeSealed),
		Limits: protocol.Limits{MaxBatch: 512, ObjectsLog2: protocol.ObjectsLog2}, Version: 1, Epoch: 1, Attempt: 1}}
	rand.Read(cert.Keyset[:])
	for range cert.N {
		public, key := newKey()
		cert.Members = append(cert.Members, public)
		nodeKeys = append(nodeKeys, key)
	}
	cert.Checks = make([][32]byte, cert.Params().Keys())
	for _, key := range nodeKeys {
		cert.Signatures = append(cert.Signatures, cert.Sign(key))
	}
	return cert, nodeKeys
}

func server(t testing.TB, cert *protocol.Certificate, node int, keys []secret.Bytes) *protocol.Server {
	var held []secret.Bytes
	for _, key := range cert.Layout().HeldBy(node) {
		held = append(held, keys[key])
	}
	share, err := dprf.NewShare(cert.Layout(), node, held)
	check(t, err)
	epoch := &protocol.Epoch{Certificate: cert, Encoded: cert.Append(nil), Share: share, State: protocol.EpochActive}
	served := &protocol.ServedKeyset{Active: epoch, Epochs: map[uint16]*protocol.Epoch{cert.Epoch: epoch}}
	allow := func(protocol.Caller, string, protocol.Op, int) *protocol.Refusal { return nil }
	return protocol.NewServer(node, allow, map[protocol.KeysetID]*protocol.ServedKeyset{cert.Keyset: served})
}

func randomKeys(cert *protocol.Certificate) (keys []secret.Bytes) {
	for range cert.Params().Keys() {
		key := make([]byte, dprf.KeySize)
		rand.Read(key)
		keys = append(keys, secret.New(key))
	}
	return keys
}

func newKey() (config.PublicKey, ed25519.PrivateKey) {
	public, key, _ := ed25519.GenerateKey(nil) // crypto/rand does not fail
	return config.PublicKey(public), key
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
