//go:build system && linux && integration

package operations

import (
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// The guide's main path, with the packages and the default paths. TestSystemdGuide follows the steps by hand.
func TestSystemdSetup(t *testing.T) {
	t.Parallel()
	s := &systemdSite{newHostNetwork(t, "n1", "n2", "n3", "n4", "app", "op"), releaseVersion(t), map[string]string{}}
	for _, h := range s.hosts {
		h.run("ln -s /release/* .")
	}
	blocks := s.setUp()
	s.run("n1", "systemctl is-enabled tae-node; find /var/lib/tae /var/backups/tae ! -user tae", `\Aenabled\n\z`)
	s.hosts["n1"].keepsNode("a repeat", func() { s.run("n1", blocks[1].Text, "is active") })
	s.follow(e2e.PageBlocks(t, "install.md", "## 3. Encrypt and decrypt")[0])

	for _, op := range blocks[0].Machines {
		s.run(op, "scp NAME:NAME.pub .")
	}
	s.backUp()
	s.shipAuditLogs()
	s.check()
}

// setUp follows the guide's first two steps, and returns the blocks of the second.
func (s *systemdSite) setUp() []e2e.PageBlock {
	for _, block := range e2e.PageBlocks(s.T, "install.md", "## 1. Install the programs") {
		s.follow(block)
	}
	s.run("op", "apt install ../tae-node-VERSION-linux-amd64.deb")

	blocks := e2e.PageBlocks(s.T, "install.md", "## 2. Set up the cluster")
	for _, op := range blocks[0].Machines {
		s.run(op, blocks[0].Text+"scp NAME.recipient NAME:")
	}
	var all []*terminal
	for _, block := range blocks[1:] {
		for _, machine := range block.Machines {
			h, script := s.script(machine, block.Text)
			all = append(all, startTerminal(s.T, h.command(script)))
		}
	}
	confirmTogether(all)
	awaitSetup(all)
	return blocks
}
