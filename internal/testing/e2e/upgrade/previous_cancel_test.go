//go:build system

package upgrade

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

// It takes more than 5 s, since real nodes restart twice and sit out a wait.
func TestPreviousMembersObeyCancellation(t *testing.T) {
	p := startPrevious(t, 4, 2)
	s := e2e.RetireSite{Site: &e2e.Site{T: t, Dir: p.dir}, C: p.c}
	install := func(version string) {
		p.c.StopNode(1)
		p.c.SetProgram(1, filepath.Join(version, "tae-node"))
		s.Check(p.c.StartNode(1))
		s.Check(p.c.AwaitNode(t.Context(), 1))
		s.AwaitKeysets("c/n1", 2, func(k admin.KeysetInfo) bool { return k.Serving })
	}
	for _, name := range []string{"default", "tenant"} {
		k, err := p.c.EnsureKeyset(t.Context(), name)
		s.Check(err)
		s.Check(e2e.AwaitAll(t.Context(), p.c, k.ID))
		s.Write("plain", "kept")
		s.Client("encrypt plain --keyset "+name+" -o "+name).Expect(0, "")
	}
	e2e.NewEpoch(t, p.c, "default")
	order := func(version, flags string, dirs ...string) {
		for _, dir := range dirs {
			s.StartFrom(version, "tae-node keyset destroy default --epoch 1 "+flags+" --dir "+dir).Expect(0, "")
			s.StartFrom(version, "tae-node keyset delete tenant "+flags+" --dir "+dir).Expect(0, "")
		}
	}
	stopped := func(d *admin.Destruction) bool {
		return d != nil && d.OrderedSeconds >= 3 && strings.Contains(d.Reason, "at n1, the operator has cancelled it")
	}
	others := []string{"c/n2", "c/n3", "c/n4"}

	install(e2e.Bin)
	order(e2e.Bin, "--cancel", "c/n1")
	order(p.old, "--after 1s", others...)
	for _, dir := range others {
		s.AwaitKeysets(dir, 2, func(k admin.KeysetInfo) bool { return stopped(k.Destruction) || stopped(k.Deletion) })
	}
	s.Start("tae-node keyset delete tenant --cancel --dir c/n1").Expect(0, "still refused by n2, n3, n4")

	order(p.old, "--cancel", others...) // as the changelog says, before a roll-back
	install(p.old)
	s.AwaitEpoch(1, "held (cancelled", 1) // so it has read the schedule file
	p.c.StopNode(3)
	p.c.StopNode(4)
	for _, name := range []string{"default", "tenant"} {
		s.Client("decrypt --keyset "+name+" "+name).Expect(0, "kept")
	}
}
