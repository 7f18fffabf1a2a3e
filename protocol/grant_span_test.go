package protocol

import (
	"testing"

	"github.com/tae/tae/dprf"
)

// With a corrupt node, a stolen epoch, the rights to encrypt and rotate and a grant for one of the
// victim's two objects, no combination of responses opens the other. As the control, the same
// elimination opens the granted one, wherever it is rotated.
func TestGameObjectGrantSpan(t *testing.T) {
	t.Parallel()
	skipUnderRace(t)
	m, corrupt := newSpanModel(t, 3, 2, spanRules{}), dprf.SetOf(1)
	for _, granted := range []string{"victim2", "victim3"} {
		want := [3]bool{granted == "victim2", granted == "victim2", granted == "victim3"}
		for slots, movedLabel := range map[int]string{0: "dec0", 2: "slot1/0"} {
			g := &moveGame{spanModel: m, corrupt: corrupt, encrypt: true, rotate: true, granted: granted, span: newSpan(), slots: slots, modes: []int{slots}}
			g.collect()
			has := func(epoch uint16, label, id string) bool { return g.span.has(g.whole(epoch, label, id)[0]) }
			moved := g.move.child(2, moveID{"victim2", "victim2"}, slots).id
			if got := [3]bool{has(2, "dec0", "victim2"), has(3, movedLabel, moved), has(3, "dec0", "victim3")}; got != want {
				t.Errorf("%d slots, grant for %s: opens %v", slots, granted, got)
			}
		}
		g := &ringGame{spanModel: m, corrupt: corrupt, encrypt: true, rotate: true, granted: granted, bits: newSpan(), field: newFieldSpan()}
		g.collect()
		for i, of := range []moveOf{{2, "victim2"}, {3, g.child(2, "victim2")}, {3, "victim3"}} {
			if g.reads(of) != want[i] || g.unmasks(of) != want[i] {
				t.Errorf("ring modes, grant for %s: %v: reads %v, unmasks %v", granted, of, g.reads(of), g.unmasks(of))
			}
		}
	}
}
