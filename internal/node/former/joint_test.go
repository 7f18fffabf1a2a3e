package former

import (
	"os"
	"strings"
	"testing"

	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

func tae1Terms(version uint32, epoch uint16, third, fourth byte) *protocol.Terms {
	t := termsOf(version, epoch, fourth)
	t.Suite, t.Generation = protocol.SuiteTAE1, 0
	t.Members[2] = [32]byte{third}
	return t
}

// afterTwo returns the record after n5 has replaced n4 at epoch 1, and n6 has replaced n3 or n5 at
// epoch 2. destroyedBy are the indices of the members that had destroyed epoch 1 by then.
func afterTwo(second byte, destroyedBy ...int) (Record, *protocol.Terms) {
	final := tae1Terms(3, 2, 6, 5)
	if second == 5 {
		final = tae1Terms(3, 2, 3, 6)
	}
	attempts := []*lifecycle.Attempt{
		{ID: keygen.ID{Epoch: 1}, Terms: tae1Terms(2, 1, 3, 5), Phase: keygen.Destroyed, DestroyedBy: destroyedBy},
		{ID: keygen.ID{Epoch: 2}, Terms: tae1Terms(2, 2, 3, 5), Phase: keygen.Complete},
	}
	first := Record{}.With(tae1Terms(1, 1, 3, 4), tae1Terms(2, 1, 3, 5), nameOf)
	return first.With(tae1Terms(2, 2, 3, 5), final, nameOf, attempts...), final
}

func TestDecryptsWith(t *testing.T) {
	all := [][32]byte{{3}, {4}, {5}}
	for name, c := range map[string]struct {
		second, asked byte
		destroyedBy   []int
		blocked       [][32]byte
		threshold     int
		want          string
	}{
		"both had epoch 1":             {second: 3, asked: 3, blocked: all, threshold: 2, want: "n4"},
		"asked about the first":        {second: 3, asked: 4, blocked: all, threshold: 2, want: "n3"},
		"only the others destroyed it": {second: 3, asked: 3, destroyedBy: []int{1, 2, 4}, blocked: all, threshold: 2, want: "n4"},
		"destroyed in between":         {second: 3, asked: 3, destroyedBy: []int{1, 2, 3, 4}, blocked: all, threshold: 2},
		"one was merely lost":          {second: 3, asked: 3, blocked: [][32]byte{{3}}, threshold: 2},
		"fewer than t":                 {second: 3, asked: 3, blocked: all, threshold: 3},
		"the successor's are the same": {second: 5, asked: 5, blocked: all, threshold: 2},
		"a present member":             {second: 3, asked: 1, blocked: all, threshold: 2},
	} {
		record, terms := afterTwo(c.second, c.destroyedBy...)
		terms.T = c.threshold
		k, _ := record.Assess(Facts{Terms: terms, Blocked: c.blocked}, nodeOf(c.asked))
		if got := strings.Join(k.DecryptsWith, ","); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestFrozenRecordWithEarliest(t *testing.T) {
	text, err := os.ReadFile("testdata/v1-earliest.json")
	if err != nil {
		t.Fatal(err)
	}
	record, terms := afterTwo(3, 3)
	if got := record.Text(); got != string(text) {
		t.Errorf("got %s, want %s", got, text)
	}
	r, err := parse(text)
	want := Member{Node: nodeOf(3), Version: 2, Epoch: 2, Earliest: 2, Index: 3}
	if got, _ := r.Had(terms, nodeOf(3)); got != want {
		t.Errorf("got %+v and error %v, want %+v", got, err, want)
	}
}
