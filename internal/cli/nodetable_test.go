package cli

import (
	"strings"
	"testing"
)

func TestPrintNodes(t *testing.T) {
	up := NodeRow{Name: "n1", Up: true, Cells: []string{"1 ms", "0.8.0"}}
	for _, c := range []struct {
		rows []NodeRow
		want string
	}{
		{[]NodeRow{up}, `
NODE  ANSWERS  RTT   VERSION
n1    yes      1 ms  0.8.0
`},
		{[]NodeRow{up, {Name: "n2", Cells: []string{"0 ms", ""}}}, `
NODE  ANSWERS  RTT   VERSION
n1    yes      1 ms  0.8.0
n2    no       -     -
`},
		{[]NodeRow{{Name: "n2", Error: "node n2 at /ip4/10.0.0.2/tcp/7700: unreachable"}, up, {Name: "n3", Error: "blocked"}}, `
NODE  ANSWERS        RTT   VERSION
n2    no: see below  -     -
n1    yes            1 ms  0.8.0
n3    no: see below  -     -

n2: at /ip4/10.0.0.2/tcp/7700: unreachable
n3: blocked
`},
	} {
		var out strings.Builder
		err := PrintNodes(&out, []string{"NODE", "ANSWERS", "RTT", "VERSION"}, c.rows)
		if got := "\n" + out.String(); err != nil || got != c.want {
			t.Errorf("got %v and%s\nwant%s", err, got, c.want)
		}
	}
}
