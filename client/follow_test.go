package client_test

import (
	"testing"
	"testing/synctest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

var errOtherGeneration = &client.QuorumError{Kind: client.ErrQuorum, Nodes: []client.NodeResult{{Err: &protocol.Refusal{Code: protocol.CodeGeneration}}}}

// The nodes refuse epoch 1 for as long as a client tries, and epoch 2 begins just before its last try.
func TestChangeDuringLastPauseIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		k, tries := d.client(), 0
		sealed(t, k, "message", nil, nil)
		err := k.Follow(t.Context(), func(cert *protocol.Certificate) error {
			if cert.Epoch == 2 {
				return nil
			}
			if tries++; tries == 7 {
				d.next()
				sealed(t, k, "message", nil, nil) // which learns of the epoch, as a refusal does
			}
			return errOtherGeneration
		})
		if err != nil || tries != 7 {
			t.Errorf("got %v after %d tries under epoch 1, want success after 7", err, tries)
		}
	})
}

// From the seventh try on, each refusal brings a further epoch, until the nodes serve one.
func TestLateChangesAreFollowedUpToALimit(t *testing.T) {
	for served, want := range map[uint16]struct {
		tries    int
		succeeds bool
	}{3: {9, true}, 7: {13, true}, 8: {13, false}} {
		synctest.Test(t, func(t *testing.T) {
			d := newDirect(t, protocol.SuiteTAE1, 3, 2)
			k, tries := d.client(), 0
			sealed(t, k, "message", nil, nil)
			err := k.Follow(t.Context(), func(cert *protocol.Certificate) error {
				tries++
				if cert.Epoch == served {
					return nil
				}
				if tries >= 7 {
					d.next()
					sealed(t, k, "message", nil, nil)
				}
				return errOtherGeneration
			})
			if (err == nil) != want.succeeds || tries != want.tries {
				t.Errorf("with epoch %d served: got %v after %d tries, want %+v", served, err, tries, want)
			}
		})
	}
}
