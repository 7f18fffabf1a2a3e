package trust

import (
	"context"
	"fmt"

	"github.com/tae/tae/internal/sdk/quorum"
	"github.com/tae/tae/protocol"
)

// EpochCertificate returns the certificate of an epoch, and asks the nodes if it is not
// known. It returns Errors.Epoch if no node has it.
func (v *View) EpochCertificate(ctx context.Context, newest *protocol.Certificate, epoch uint16) (*protocol.Certificate, error) {
	if cert := v.Certs.KnownEpoch(newest.Name, epoch); cert != nil {
		return cert, nil
	}
	if _, err := v.AskCertificate(ctx, newest.Name); err != nil {
		return nil, err
	}
	if cert := v.Certs.KnownEpoch(newest.Name, epoch); cert != nil {
		return cert, nil
	}
	if now := v.Certs.Known(newest.Name); now != nil {
		newest = now
	}
	votes := &recallVotes{newest: newest, epoch: epoch, counts: map[string]int{}}
	if epoch < newest.Epoch {
		v.askEpoch(ctx, newest, epoch, votes)
	}
	if cert := v.Certs.KnownEpoch(newest.Name, epoch); cert != nil {
		return cert, nil
	}
	return nil, quorum.Cause(ctx, fmt.Errorf("%w: no node returned a certificate for epoch %d of keyset %s, whose active epoch is %d; %s", v.config.Errors.Epoch, epoch, newest.Name, newest.Epoch, votes.explanation()))
}

// askEpoch asks the nodes for the certificate of one epoch. The certificates of all live
// epochs, which askCertificate asks for, may not fit into one answer.
func (v *View) askEpoch(ctx context.Context, newest *protocol.Certificate, epoch uint16, votes *recallVotes) {
	v.sender.AskAll(ctx, v.Places(newest), protocol.KeysetsRequest(newest.Name, epoch), newest.T, func(_ int, answer []byte) (bool, error) {
		certs, err := protocol.ParseKeysetsAnswer(answer)
		if d := votes.add(err); d != nil {
			v.Certs.keepDescription(newest, d)
			return true, nil
		}
		if err != nil {
			return false, err
		}
		for _, cert := range certs {
			err := v.vet(cert)
			if err == nil {
				err = cert.Prepare()
			}
			if err != nil {
				return false, err
			}
			v.Certs.keepOlder(cert)
		}
		return v.Certs.KnownEpoch(newest.Name, epoch) != nil, nil
	})
}
