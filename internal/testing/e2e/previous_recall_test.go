package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
)

// A released client reads a recalled epoch. After a refresh, a client up to 0.3.0 fails as it does
// without a recall.
func TestPreviousVersionRecall(t *testing.T) {
	old := os.Getenv(previousVar)
	if old == "" {
		t.Skip("needs the programs of an earlier commit in " + previousVar)
	}
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		s := &site{T: t, dir: t.TempDir()}
		c, err := devcluster.Start(t.Context(), devcluster.Options{Dir: s.path("c"), Nodes: 3, Threshold: 2, Suite: suite, Backups: true, Program: filepath.Join(bin, "tae-node")})
		s.check(err)
		t.Cleanup(c.Stop)
		k, err := c.EnsureKeyset(t.Context(), "default")
		s.check(err)
		s.check(awaitAll(t.Context(), c, k.ID))
		const decrypt = "tae-client --config c/client.yaml decrypt 1.tae"
		awaitNodes := func(match func(admin.KeysetInfo) bool) {
			for i := range 3 {
				s.awaitKeysets(fmt.Sprint("c/n", i+1), 1, match)
			}
		}
		recall := func() {
			for i, dir := range c.NodeDirs()[:2] {
				file := s.run(fmt.Sprintf("tae-node backup open c/backups/n%d --identity c/backup.key --keyset default --epoch 1", i+1))
				_, err := admin.RecallEpoch(t.Context(), dir, admin.RecallOrder{File: secret.New([]byte(file)), Clients: []string{"dev"}, For: time.Hour})
				s.check(err)
			}
		}

		s.write("plain", "the plaintext")
		s.startFrom(old, "tae-client --config c/client.yaml encrypt -o 1.tae plain").expect(0, "")
		newEpoch(t, c, "default")
		destroyEpoch(t, c, "default", 1)
		awaitNodes(func(k admin.KeysetInfo) bool { return k.Kind == keystate.Destroyed })
		refusal := s.startFrom(old, decrypt).expect(13, "")
		recall()
		s.startFrom(old, decrypt).expect(0, "the plaintext")
		if suite == protocol.SuiteTAE1 {
			continue
		}

		s.run("tae-node keyset refresh default --dir c/n1")
		awaitNodes(func(k admin.KeysetInfo) bool { return k.Serving && k.Generation == 2 })
		recall()
		s.start(decrypt).expect(0, "the plaintext")
		if help := s.startFrom(old, "tae-node keyset --help").expect(0, ""); strings.Contains(help, "\n  recall ") {
			s.startFrom(old, decrypt).expect(0, "the plaintext")
		} else {
			s.startFrom(old, decrypt).expect(13, strings.TrimSpace(refusal))
		}
	}
}
