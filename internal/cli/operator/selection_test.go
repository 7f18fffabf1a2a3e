package operator

import (
	"testing"

	"github.com/tae/tae/internal/testing/memberstates"
)

func TestMemberStates(t *testing.T) {
	memberstates.Each(4, func(c memberstates.Case) {
		own, others := c.AtFirst(t)
		repaired, deleted := ToRepair(own.Keysets, others, func(string) bool { return true })
		rotated := OwnKeysets(own.Keysets, deleted)
		want := 1
		if c.Deleted {
			want = 0
		}
		if len(repaired) != want || len(rotated) != want || len(deleted) != 1-want {
			t.Errorf("%v: got %v to repair, %v to rotate and %d left out", c, repaired, rotated, len(deleted))
		}
	})
}
