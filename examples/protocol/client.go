package main

import (
	"context"
	"crypto/ed25519"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
)

// A client has an identity and a connection to the nodes. Each of its operations is one round trip
// to a quorum. The rounds of tae3 are called verified, since each response proves that it is correct.
type client struct {
	author protocol.Author
	conn   *netsim.Conn
}

func newClient(network *netsim.Network) *client {
	public, private, err := ed25519.GenerateKey(nil)
	check(err)
	author := protocol.Author{Key: protocol.ClientKey(public), KeyHash: protocol.HashPrivateKey(private)}
	return &client{author: author, conn: network.Dial(netsim.Caller{Key: author.Key})}
}

// nextAuthor counts the requests, so that their secrets differ even if the system's randomness repeats.
func (c *client) nextAuthor() *protocol.Author {
	c.author.Counter++
	return &c.author
}

func (c *client) call(node int, request []byte) []byte {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return must(c.conn.Call(ctx, node, request))
}

// encrypt encrypts locally under a fresh secret. The nodes see only a commitment, and respond with
// their parts of the mask that hides the secret.
func (c *client) encrypt(quorum dprf.Set, cert *protocol.Certificate, plaintext []byte) []byte {
	encryption := must(protocol.EncryptMessages(cert, c.nextAuthor(), []protocol.Message{{Plaintext: plaintext}}))
	defer encryption.Wipe()

	if cert.Suite == protocol.SuiteTAE3 {
		round := must(encryption.VerifiedRound(quorum))
		for _, node := range quorum.Nodes() {
			check(round.Add(node, c.call(node, round.Request(node))))
		}
		return encryption.Object(0)
	}

	round := must(encryption.Round(quorum, false))
	for _, node := range quorum.Nodes() {
		check(round.Add(node, c.call(node, round.Request(node))))
	}
	check(round.Finish())
	return encryption.Object(0)
}

// A commonRound has the same request for all nodes.
type commonRound interface {
	Request() []byte
	Add(node int, response []byte) error
}

func (c *client) ask(quorum dprf.Set, round commonRound) {
	for _, node := range quorum.Nodes() {
		check(round.Add(node, c.call(node, round.Request())))
	}
}

// issueToken obtains the difference between an object's masks in two epochs, and neither of the masks.
func (c *client) issueToken(quorum dprf.Set, from, to *protocol.Certificate, header *protocol.Header) *protocol.Token {
	rotation := must(protocol.NewRotation(from, to, c.nextAuthor(), []*protocol.Header{header}))
	defer rotation.Wipe()

	if to.Suite == protocol.SuiteTAE3 {
		round := must(rotation.VerifiedRound(quorum))
		c.ask(quorum, round)
		return round.Tokens()[0]
	}

	round := must(rotation.Round(quorum, false))
	c.ask(quorum, round)
	result := must(round.Finish())[0]
	return must(result.Token, result.Err)
}

// decrypt returns the plaintext only if it matches the commitment in the header.
func (c *client) decrypt(quorum dprf.Set, cert *protocol.Certificate, header *protocol.Header, body []byte) []byte {
	secret := c.unmask(quorum, cert, header)
	defer secret.Wipe()
	plaintext, _, err := secret.Message(body, nil)
	return must(plaintext, err)
}

func (c *client) unmask(quorum dprf.Set, cert *protocol.Certificate, header *protocol.Header) protocol.Opened {
	decryption := must(protocol.NewDecryption(cert, []*protocol.Header{header}))

	if cert.Suite == protocol.SuiteTAE3 {
		round := must(decryption.VerifiedRound(quorum, true))
		c.ask(quorum, round)
		return must(round.Unmask(0))
	}

	round := must(decryption.Round(quorum, false))
	c.ask(quorum, round)
	return must(round.Unmask(0))
}
