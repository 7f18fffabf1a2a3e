package trust

import (
	"context"
	"errors"
	"fmt"

	"github.com/tae/tae/internal/cluster/nodelist"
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
	var low *nodelist.ThresholdError
	if epoch < newest.Epoch {
		low = v.askEpoch(ctx, newest, epoch, votes)
	}
	if cert := v.Certs.KnownEpoch(newest.Name, epoch); cert != nil {
		return cert, nil
	}
	if low != nil {
		return nil, fmt.Errorf("%w: the certificate of epoch %d is rejected: %w", v.config.Errors.Epoch, epoch, low)
	}
	return nil, quorum.Cause(ctx, fmt.Errorf("%w: no node returned a certificate for epoch %d of keyset %s, whose active epoch is %d; %s", v.config.Errors.Epoch, epoch, newest.Name, newest.Epoch, votes.explanation()))
}

// askEpoch asks the nodes for the certificate of one epoch. The certificates of all live
// epochs, which askCertificate asks for, may not fit into one answer. If the client's own
// minimum threshold has rejected that certificate, it returns the rejection.
func (v *View) askEpoch(ctx context.Context, newest *protocol.Certificate, epoch uint16, votes *recallVotes) (low *nodelist.ThresholdError) {
	v.sender.AskAll(ctx, v.Places(newest), protocol.KeysetsRequest(newest.Name, epoch), newest.T, func(node int, answer []byte) (bool, error) {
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
			if rejection, ok := errors.AsType[*nodelist.ThresholdError](err); ok && cert.Keyset == newest.Keyset && cert.Epoch == epoch {
				low = rejection
			}
			if err == nil {
				err = cert.Prepare()
			}
			if err != nil {
				return false, err
			}
			v.Certs.held(cert, v.Places(newest)[node-1]) // t members bring back one that was given up
			v.Certs.keepOlder(cert)
		}
		return v.Certs.KnownEpoch(newest.Name, epoch) != nil, nil
	})
	return low
}
