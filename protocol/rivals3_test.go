package protocol

import (
	"errors"
	"testing"
)

// Two reshares of one base have the same generation number, and a repair can give a node one epoch
// of each. If a corrupt node has different indices in the two, the honest node's value in a rotation
// weighs the old and the new mask differently. Together with their difference, that reveals both.
// So the adversary wins if the node responds. In the control, both epochs have the same members.
func TestGame3RivalSharings(t *testing.T) {
	_, epochs := conformanceKeysets(t)
	headers := headersOf(t, epochs[0].write(t, sealedMessage, nil))
	members := []int{1, 2, 3, 4}
	old := epochs[0].tae3.reshared(t, members)

	rotation, err := newRotation(old.cert, epochs[1].tae3.reshared(t, members).cert, headers, fixed32("seed"))
	noError3(t, err)
	round, err := rotation.VerifiedRound(old.all())
	noError3(t, err)

	for name, c := range map[string]struct {
		members []int
		want    Code
	}{
		"control":        {members, CodeOK},
		"another member": {[]int{1, 2, 3, 5}, CodeUnknownEpoch},
		"another order":  {[]int{1, 2, 4, 3}, CodeUnknownEpoch},
	} {
		active := epochs[1].tae3.reshared(t, c.members)
		response := serverOf(1, allowAll, old, active).Handle(old.caller(), round.Request())
		if got := codeOf(response); got != c.want {
			t.Errorf("%s: the node responds with code %d, want %d", name, got, c.want)
		}

		_, err := newRotation(old.cert, active.cert, headers, fixed32("seed"))
		if errors.Is(err, ErrMove) != (c.want != CodeOK) {
			t.Errorf("%s: the client gets the error %v", name, err)
		}
	}
}
