//go:build system

package upgrade

import (
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestPreviousVersionPostponesDestruction(t *testing.T) {
	p := startPrevious(t, 3, 2)
	s := e2e.RetireSite{Site: &e2e.Site{T: t, Dir: p.dir}, C: p.c}
	install := func(version string, node int) {
		p.c.StopNode(node)
		p.c.SetProgram(node, filepath.Join(version, "tae-node"))
		s.Resume(node)
	}
	k, err := p.c.EnsureKeyset(t.Context(), "default")
	s.Check(err)
	s.Check(e2e.AwaitAll(t.Context(), p.c, k.ID))
	s.Write("stores.yaml", e2e.FilesInventory)
	s.Client("encrypt -o data stores.yaml").Expect(0, "")
	install(e2e.Bin, 1)
	install(e2e.Bin, 2)
	e2e.NewEpoch(t, p.c, "default")

	const destroy, named = "tae-node keyset destroy default --epoch 1 --after 1s --dir ", "n3 runs a version without usage records"
	s.Client("rotate --stores stores.yaml").Expect(0, "n3: runs a version without reports")
	s.Start("tae-node keyset usage default --dir c/n1").Expect(20, named)
	if old := s.Start(destroy + "c/n3"); old.Wait() == nil {
		t.Fatalf("an old node accepted a wait: %s", old.Printed())
	}
	s.Exec(destroy + "c/n1")
	s.Exec(destroy + "c/n2")
	s.AwaitEpoch(1, "overdue ("+named, 1, 2)

	install(p.old, 1)
	install(e2e.Bin, 1)
	install(e2e.Bin, 3)
	s.AwaitEpoch(1, "destroyed here", 2)
	s.AwaitEpoch(1, "held (the node directory was restored, copied, or used by an earlier version)", 1)
	s.Client("decrypt data").Expect(0, e2e.FilesInventory)
}
