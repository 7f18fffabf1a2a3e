package archives

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/node/admin"
)

func TestResized(t *testing.T) {
	shared := func(t int, members string) *admin.KeysetInfo {
		names := strings.Fields(members)
		return &admin.KeysetInfo{T: t, N: len(names), Members: names}
	}
	for name, c := range map[string]struct {
		now  *admin.KeysetInfo
		want bool
	}{
		"a refresh":           {shared(2, "n1 n2 n3"), false},
		"a replacement":       {shared(2, "n1 n4 n3"), false},
		"a further member":    {shared(2, "n1 n2 n3 n4"), true},
		"a higher threshold":  {shared(3, "n1 n2 n3"), true},
		"one more, one fewer": {shared(2, "n1 n3 n4"), true},
	} {
		if got := resized(shared(2, "n1 n2 n3"), c.now); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
