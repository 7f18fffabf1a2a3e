package client

import (
	"context"
	"fmt"

	"github.com/tae/tae/protocol"
)

// epochCertificate returns the certificate of an epoch, and asks the nodes if it is not
// known. It returns ErrEpoch if no node has it.
func (c *Client) epochCertificate(ctx context.Context, newest *protocol.Certificate, epoch uint16) (*protocol.Certificate, error) {
	if cert := c.certs.knownEpoch(newest.Name, epoch); cert != nil {
		return cert, nil
	}
	if _, err := c.askCertificate(ctx, newest.Name); err != nil {
		return nil, err
	}
	if cert := c.certs.knownEpoch(newest.Name, epoch); cert != nil {
		return cert, nil
	}
	if now := c.certs.known(newest.Name); now != nil {
		newest = now
	}
	votes := &recallVotes{newest: newest, epoch: epoch, counts: map[string]int{}}
	if epoch < newest.Epoch {
		c.askEpoch(ctx, newest, epoch, votes)
	}
	if cert := c.certs.knownEpoch(newest.Name, epoch); cert != nil {
		return cert, nil
	}
	return nil, fmt.Errorf("%w: no node returned a certificate for epoch %d of keyset %s, whose active epoch is %d; %s", ErrEpoch, epoch, newest.Name, newest.Epoch, votes.explanation())
}

// askEpoch asks the nodes for the certificate of one epoch. The certificates of all live
// epochs, which askCertificate asks for, may not fit into one answer.
func (c *Client) askEpoch(ctx context.Context, newest *protocol.Certificate, epoch uint16, votes *recallVotes) {
	c.askAll(ctx, c.places(newest), protocol.KeysetsRequest(newest.Name, epoch), 1, func(_ int, answer []byte) (bool, error) {
		certs, err := protocol.ParseKeysetsAnswer(answer)
		if d := votes.add(err); d != nil {
			c.certs.keepDescription(newest, d)
			return true, nil
		}
		if err != nil {
			return false, err
		}
		for _, cert := range certs {
			err := c.vet(cert)
			if err == nil {
				err = cert.Prepare()
			}
			if err != nil {
				return false, err
			}
			c.certs.keepOlder(cert)
		}
		return c.certs.knownEpoch(newest.Name, epoch) != nil, nil
	})
}

// objectCertificate returns the certificate of the epoch that an object belongs to, after
// checking that the object fits it.
func (c *Client) objectCertificate(ctx context.Context, newest *protocol.Certificate, h *protocol.Header) (*protocol.Certificate, error) {
	if err := checkKeyset(newest, h); err != nil {
		return nil, err
	}
	cert, err := c.epochCertificate(ctx, newest, h.Epoch)
	if err != nil {
		return nil, err
	}
	return cert, checkObject(cert, h)
}
