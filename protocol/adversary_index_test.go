package protocol

import (
	"testing"

	"github.com/tae/tae/dprf"
)

// This game shows a limit: the same t-1 indices must be corrupt in every epoch.
//
// A thief has a replaced node's keys of epoch 1, and keeps detailed responses to an object's rotation
// into epoch 2. Together they give that index's share of the new mask. After epoch 1 is destroyed,
// the thief gets one node's keys of epoch 2, and decrypts the rotated object if its index is another.
// One response is enough, from any node but the one that is stolen later, which lacks the missing key.
// Controls: the same index, and no responses.
func TestGameIndexChanges(t *testing.T) {
	const plaintext = "the secret"
	e := newTestCluster(t, 4, 2).later(t, 2)
	object := e.each[0].encrypt(t, e.all(), false, Message{Plaintext: []byte(plaintext)})[0]
	rotated := e.rotate(t, e.all(), false, object)[0]
	oldHeader, _ := header(t, object)
	newHeader, _ := header(t, rotated)
	oldID, newID := oldHeader.ID(), newHeader.ID()

	decrypts := func(replaced, stolenLater int, responders dprf.Set) bool {
		oldMasks := e.each[0].known(dprf.SetOf(replaced), oldID[:])
		newMasks := e.known(dprf.SetOf(stolenLater), newID[:])
		for _, node := range responders.Nodes() {
			for key, difference := range e.askMove(t, node, 1, oldHeader.Source, oldHeader.Proof) {
				if oldMasks[key] != nil {
					newMasks[key] = refXOR(oldMasks[key], difference)
				}
			}
		}
		return opensWith(t, rotated, e.sum(newMasks), plaintext)
	}
	responderSets := []dprf.Set{e.all(), dprf.SetOf()}
	for _, node := range e.all().Nodes() {
		responderSets = append(responderSets, dprf.SetOf(node))
	}
	for _, replaced := range e.all().Nodes() {
		for _, stolenLater := range e.all().Nodes() {
			for _, responders := range responderSets {
				want := replaced != stolenLater && responders&^dprf.SetOf(stolenLater) != 0
				if got := decrypts(replaced, stolenLater, responders); got != want {
					t.Errorf("index %d, then %d, with the responses of %v: decrypts %v, want %v", replaced, stolenLater, responders, got, want)
				}
			}
		}
	}
}
