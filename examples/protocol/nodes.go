package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"slices"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A cluster is the members of one keyset.
type cluster struct {
	nodes  []*node
	terms  protocol.Terms
	newest *protocol.Certificate // nil before the first epoch
}

// A node has an identity key, and its share of each epoch.
type node struct {
	index   int // from 1
	key     ed25519.PrivateKey
	attempt *keygen.Attempt // the generation of the newest epoch
	epochs  []protocol.Epoch
	server  *protocol.Server
}

// newCluster connects n nodes, any t of which will be able to decrypt. They have no shares yet.
func newCluster(network *netsim.Network, suite protocol.Suite, n, t int) *cluster {
	c := &cluster{terms: protocol.Terms{
		Name:    "example",
		Suite:   suite,
		N:       n,
		T:       t,
		Modes:   protocol.ModesOf(protocol.ModeSealed),
		Limits:  protocol.Limits{MaxBatch: 16, ObjectsLog2: protocol.ObjectsLog2},
		Version: 1,
		Attempt: 1,
	}}
	rand.Read(c.terms.Keyset[:])
	if suite == protocol.SuiteTAE3 {
		c.terms.Generation = 1 // only tae3 can reshare its keys
	}

	for i := 1; i <= n; i++ {
		public, private, err := ed25519.GenerateKey(nil)
		check(err)
		member := &node{index: i, key: private}
		c.nodes = append(c.nodes, member)
		c.terms.Members = append(c.terms.Members, [32]byte(public))
		network.AddNode(i, [32]byte(public), member.handle)
	}
	return c
}

// nextEpoch generates new keys, and returns the certificate that all members have signed for them.
func (c *cluster) nextEpoch() *protocol.Certificate {
	proposal := c.propose()
	for _, n := range c.nodes {
		n.accept(proposal)
	}

	for slices.ContainsFunc(c.nodes, (*node).generating) {
		for _, n := range c.nodes {
			for _, peer := range c.nodes {
				n.receive(peer)
			}
			must(n.attempt.Step()) // a real node now stores its attempt, before it sends anything
		}
	}

	for _, n := range c.nodes {
		n.activate()
	}
	c.newest = c.nodes[0].attempt.Certificate()
	return c.newest
}

func (c *cluster) propose() *keygen.Statement {
	c.terms.Epoch++
	proposer := c.nodes[0]
	if c.newest == nil {
		return keygen.Propose(&c.terms, proposer.index, proposer.key)
	}
	return keygen.ProposeNext(&c.terms, c.newest, proposer.index, proposer.key)
}

func (n *node) accept(proposal *keygen.Statement) {
	seed := make([]byte, 32)
	defer clear(seed)
	rand.Read(seed)
	n.attempt = must(keygen.StartNext(proposal, n.index, n.key, dprf.NewSecret(seed), n.attempt))
}

func (n *node) generating() bool { return n.attempt.Phase() != keygen.Complete }

// receive takes what a peer has to say. Statements are signed and public. A reveal, which only tae1
// has, is secret, so real nodes need a private channel for it.
func (n *node) receive(peer *node) {
	for _, statement := range peer.attempt.Statements() {
		must(n.attempt.Add(statement))
	}

	transcript, committed := n.attempt.Transcript()
	if committed && n.attempt.NeedsReveal(peer.index) {
		reveal := must(peer.attempt.Reveal(n.index, transcript))
		defer reveal.Wipe()
		check(n.attempt.AddReveal(peer.index, reveal))
	}
}

// activate serves the epoch that was just generated, and retires the earlier ones.
func (n *node) activate() {
	cert := n.attempt.Certificate()
	active := protocol.Epoch{Certificate: cert, Encoded: cert.Append(nil), State: protocol.EpochActive}
	if cert.Suite == protocol.SuiteTAE1 {
		active.Share = must(n.attempt.Share())
	} else {
		share, signingShare, err := n.attempt.Shares()
		check(err)
		active.TAE3 = &protocol.TAE3Epoch{Share: share, SigKey: signingShare, NodeKey: n.key}
	}

	keyset := &protocol.ServedKeyset{Active: &active, Epochs: map[uint16]*protocol.Epoch{cert.Epoch: &active}}
	for _, earlier := range n.epochs {
		earlier.State = protocol.EpochRetired
		keyset.Epochs[earlier.Certificate.Epoch] = &earlier
	}
	n.epochs = append(n.epochs, active)
	n.server = protocol.NewServer(n.index, allowAll, map[protocol.KeysetID]*protocol.ServedKeyset{cert.Keyset: keyset})
}

// allowAll stands where a real node checks the caller's rights.
func allowAll(protocol.Caller, string, protocol.Op, int) *protocol.Refusal { return nil }

// handle responds to a client, whose key the network has authenticated.
func (n *node) handle(_ context.Context, from netsim.Caller, request []byte) []byte {
	return n.server.Handle(protocol.Caller{Key: from.Key}, request)
}
