package volumecmd

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/volume"
)

// silentCluster returns the configuration of a client whose nodes never respond.
func silentCluster(t *testing.T) string {
	cluster := "version: 1\ncluster: test\nmembers:\n"
	for i := 1; i <= 3; i++ {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must.Succeed(t, err)
		t.Cleanup(func() { l.Close() })
		key := ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%032d", i))[ed25519.SeedSize:]
		cluster += fmt.Sprintf("- {index: %d, name: n%[1]d, key: %q, addrs: [%q]}\n", i, config.PublicKey(key), l.Addr())
	}

	dir := t.TempDir()
	for name, text := range map[string]string{
		"cluster.yaml": cluster,
		"client.yaml":  "version: 1\ncluster: cluster.yaml\nkey_file: client.key\n",
		"client.key":   "tae-client-key-1:" + strings.Repeat("ab", ed25519.SeedSize) + "\n",
	} {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return filepath.Join(dir, "client.yaml")
}

// A server opens a client for each check, for years. Finish closes those that were retained.
func TestClientsOfChecksAreNotRetained(t *testing.T) {
	g := &app.Global{Config: silentCluster(t), Timeout: time.Millisecond}
	cl, err := newWatcher(new(cobra.Command), g, "disk.vol", new(volume.Volume)).Open(t.Context())
	must.Succeed(t, err)
	defer cl.Close()

	must.Succeed(t, g.Finish(nil))
	if _, err := cl.Status(t.Context()); errors.Is(err, client.ErrClosed) {
		t.Error("the command has retained the client")
	}
}
