//go:build system

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/protocol"
)

// A tae3 keyset of the release has three live epochs, one closed, and loses a node.
func TestPreviousVersionReshare(t *testing.T) {
	old := os.Getenv(e2e.PreviousVar)
	s, first := e2e.NewSite(t), []string{"n1", "n2", "n3"}
	restart := func(name, programs string) {
		s.StopNode(name, syscall.SIGTERM)
		s.Nodes[name] = s.StartFrom(programs, "tae-node run --dir "+name)
		s.Nodes[name].AwaitOutput(`"ready"`)
	}
	await := func(name string, epoch uint16, state keystate.State) {
		s.AwaitKeysets(name, 1, func(k admin.KeysetInfo) bool { return k.Epoch == epoch && k.Kind == state })
	}
	for _, name := range first {
		s.Write(name+"/policy.yaml", strings.ReplaceAll(s.Read(name+"/policy.yaml"), "k*", "k0")) // the release has no prefixes
		restart(name, old)
	}
	s.Write("plain", "the plaintext")
	for i, verb := range []string{"create --suite tae3 --threshold 2", "rotate", "rotate"} {
		epoch := uint16(i + 1)
		s.StartFrom(old, "tae-node keyset "+verb+" k0 --no-wait --dir n1").Expect(0, "")
		for _, name := range first[1:] {
			await(name, epoch, keystate.Proposed)
			s.StartFrom(old, "tae-node keyset accept k0 --dir "+name).Expect(0, "")
		}
		for _, name := range first {
			await(name, epoch, keystate.Active)
		}
		s.StartFrom(old, fmt.Sprintf("tae-client encrypt -o %d.tae plain", epoch)).Expect(0, "")
	}
	for _, name := range first {
		s.StartFrom(old, "tae-node keyset close k0 --epoch 1 --dir "+name).Expect(0, "")
	}
	for _, name := range first[:2] {
		restart(name, e2e.Bin)
		await(name, 3, keystate.Active)
	}
	s.Start("tae-node keyset refresh k0 --dir n1").Expect(2, "n3 runs a version without")
	if protocol.ServedModes(protocol.SuiteTAE3).Has(protocol.ModeLayered) {
		s.Start("tae-node keyset create k1 --suite tae3 --modes sealed,layered --threshold 2 --no-wait --dir n1").Expect(2, "n3 runs a version without layered")
	}

	s.StopNode("n3", syscall.SIGKILL)
	s.NewMachine("n4")
	s.Everywhere(e2e.ReplaceLine("n3", "n4"), "")
	for name := range s.Nodes {
		await(name, 1, keystate.Closed)
		if files, _ := filepath.Glob(s.Path(name + "/keysets/*")); len(files) != 3 {
			t.Errorf("%s has %v, want one file per epoch", name, files)
		}
	}
	s.Start("tae-client decrypt 1.tae").Expect(13, "closed")

	// The new node's shares survive a backup, and are needed from here on.
	s.Exec("tae-node share backup --without-identity -o n4.backup --backup-passphrase-file n3.pass --dir n4")
	s.StopNode("n4", syscall.SIGTERM)
	s.Check(os.RemoveAll(s.Path("n4/keysets")))
	s.Exec("tae-node share restore n4.backup --backup-passphrase-file n3.pass --dir n4")
	s.StartNode("n4")
	await("n4", 3, keystate.Active)
	s.StopNode("n1", syscall.SIGTERM)
	s.Start("tae-client decrypt 2.tae").Expect(0, "the plaintext")
	s.Start("tae-client decrypt 3.tae").Expect(0, "the plaintext")
	s.Everywhere("tae-node keyset close k0 --epoch 1 --undo", "")
	s.Start("tae-client decrypt 1.tae").Expect(0, "the plaintext")
}

// A released client works with the files that the commands write, or they warned and gave a
// remedy that works.
func TestPreviousVersionClusterFile(t *testing.T) {
	old := os.Getenv(e2e.PreviousVar)
	s := e2e.NewSite(t)
	s.CreateKeysets(2)
	s.Write("plain", "secret")
	s.StartFrom(old, "tae-client encrypt --keyset k0 -o k0.tae plain").Expect(0, "")
	s.StartFrom(old, "tae-client encrypt --keyset k1 -o k1.tae plain").Expect(0, "")
	decrypt := func(cluster string, code int, want string) {
		t.Helper()
		s.Write("app/cluster.yaml", cluster)
		s.StartFrom(old, "tae-client decrypt --keyset k0 k0.tae").Expect(code, want)
		s.StartFrom(old, "tae-client decrypt --keyset k1 k1.tae").Expect(code, want)
	}
	s.NewMachine("n4")
	n1, n2 := s.Start(e2e.ReplaceLine("n3", "n4")+" --dir n1"), s.Start(e2e.ReplaceLine("n3", "n4")+" --dir n2")
	s.Exec(e2e.ReplaceLine("n3", "n4") + " --dir n4")
	n1.Expect(0, "until they get the final cluster file")
	n2.Expect(0, "n3 still serves its old shares")
	s.StopNode("n3", os.Kill)
	decrypt(s.Read("n1/cluster.yaml"), 0, "secret")

	s.InitNode("n5")
	s.Everywhere("tae-node cluster add n5.pub", "move that line to its client.yaml")
	decrypt(s.Read("n1/cluster.yaml"), 4, "min_threshold")
	const line = "min_threshold: 2\n"
	s.Write("app/client.yaml", s.Read("app/client.yaml")+line)
	decrypt(strings.Replace(s.Read("n1/cluster.yaml"), line, "", 1), 0, "secret")
}
