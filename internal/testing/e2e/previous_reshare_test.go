package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// A tae3 keyset of the release has three live epochs, one closed, and loses a node.
func TestPreviousVersionReshare(t *testing.T) {
	old := os.Getenv(previousVar)
	if old == "" {
		t.Skip("needs the programs of an earlier commit in " + previousVar)
	}
	s, first := newSite(t), []string{"n1", "n2", "n3"}
	restart := func(name, programs string) {
		s.stopNode(name, syscall.SIGTERM)
		s.nodes[name] = s.startFrom(programs, "tae-node run --dir "+name)
		s.nodes[name].awaitOutput(`"ready"`)
	}
	await := func(name string, epoch uint16, state keystate.State) {
		s.awaitKeysets(name, 1, func(k admin.KeysetInfo) bool { return k.Epoch == epoch && k.Kind == state })
	}
	for _, name := range first {
		s.write(name+"/policy.yaml", strings.ReplaceAll(s.read(name+"/policy.yaml"), "k*", "k0")) // the release has no prefixes
		restart(name, old)
	}
	s.write("plain", "the plaintext")
	for i, verb := range []string{"create --suite tae3 --threshold 2", "rotate", "rotate"} {
		epoch := uint16(i + 1)
		s.startFrom(old, "tae-node keyset "+verb+" k0 --no-wait --dir n1").expect(0, "")
		for _, name := range first[1:] {
			await(name, epoch, keystate.Proposed)
			s.startFrom(old, "tae-node keyset accept k0 --dir "+name).expect(0, "")
		}
		for _, name := range first {
			await(name, epoch, keystate.Active)
		}
		s.startFrom(old, fmt.Sprintf("tae-client encrypt -o %d.tae plain", epoch)).expect(0, "")
	}
	for _, name := range first {
		s.startFrom(old, "tae-node keyset close k0 --epoch 1 --dir "+name).expect(0, "")
	}
	for _, name := range first[:2] {
		restart(name, bin)
		await(name, 3, keystate.Active)
	}
	s.start("tae-node keyset refresh k0 --dir n1").expect(2, "n3 runs a version without")
	if protocol.ServedModes(protocol.SuiteTAE3).Has(protocol.ModeLayered) {
		s.start("tae-node keyset create k1 --suite tae3 --modes sealed,layered --threshold 2 --no-wait --dir n1").expect(2, "n3 runs a version without layered")
	}

	s.stopNode("n3", syscall.SIGKILL)
	s.newMachine("n4")
	s.everywhere(replaceLine("n3", "n4"), "")
	for name := range s.nodes {
		await(name, 1, keystate.Closed)
		if files, _ := filepath.Glob(s.path(name + "/keysets/*")); len(files) != 3 {
			t.Errorf("%s has %v, want one file per epoch", name, files)
		}
	}
	s.start("tae-client decrypt 1.tae").expect(13, "closed")

	// The new node's shares survive a backup, and are needed from here on.
	s.run("tae-node share backup --without-identity -o n4.backup --backup-passphrase-file n3.pass --dir n4")
	s.stopNode("n4", syscall.SIGTERM)
	s.check(os.RemoveAll(s.path("n4/keysets")))
	s.run("tae-node share restore n4.backup --backup-passphrase-file n3.pass --dir n4")
	s.startNode("n4")
	await("n4", 3, keystate.Active)
	s.stopNode("n1", syscall.SIGTERM)
	s.start("tae-client decrypt 2.tae").expect(0, "the plaintext")
	s.start("tae-client decrypt 3.tae").expect(0, "the plaintext")
	s.everywhere("tae-node keyset close k0 --epoch 1 --undo", "")
	s.start("tae-client decrypt 1.tae").expect(0, "the plaintext")
}
