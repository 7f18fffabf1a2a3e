//go:build integration && unix

package console

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/node/admin"
)

func TestIntegrationConsoleOmitsOnlySlowChecks(t *testing.T) {
	c := startCluster(t, 3)
	dir := c.NodeDirs()[0]
	verdicts := func(r *doctor.Report, omitted ...string) (list []string) {
		for _, f := range r.Findings {
			if !slices.Contains(omitted, f.Check) {
				list = append(list, fmt.Sprint(f.Level, " ", f.Check))
			}
		}
		return list
	}
	eventually(t, func() error {
		want := verdicts(doctor.Node(t.Context(), dir, ""), "audit record", "passphrase", "keyset files", "identity")
		got := verdicts(&doctor.Observe(t.Context(), dir, "", peerWait).Report)
		if !slices.Equal(got, want) || !slices.Contains(got, "ok node n2") {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// After setup, t operators erase a tenant, and the other nodes follow days later. That needs nobody's attention.
func TestIntegrationConsoleAcceptsDeletionThatTheNodeWillFollow(t *testing.T) {
	c := startCluster(t, 3)
	c.run(t, 1, "keyset create erased --threshold 2 --no-wait")
	c.run(t, 1, "keyset create disabled --threshold 2 --no-wait")
	c.awaitEpochs(t, 2)
	for node := 1; node <= 2; node++ {
		c.run(t, node, "keyset delete erased --after 30d")
		c.run(t, node, "keyset disable disabled")
	}
	dir := c.NodeDirs()[2]
	file := filepath.Join(dir, "node.yaml")
	settings, err := os.ReadFile(file)
	must(t, err)
	must(t, os.WriteFile(file, append(bytes.Replace(settings, []byte("min_wait: 0s"), []byte("min_wait: 7d"), 1), "order_approvals: 2\n"...), 0o600))
	c.run(t, 3, "config validate")
	c.StopNode(3)
	must(t, c.StartNode(3))
	await := func(want ...string) {
		t.Helper()
		eventually(t, func() error {
			var got []string
			for _, f := range doctor.Observe(t.Context(), dir, "", peerWait).Findings {
				if f.Keyset != "" {
					got = append(got, fmt.Sprint(f.Level, " ", f.Keyset))
				}
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return nil
		})
	}
	await("ok erased", "warn disabled")

	// The node has just asked about both keysets. The warning must not last until it does so again.
	for node := 1; node <= 2; node++ {
		c.run(t, node, "keyset delete disabled --after 30d")
	}
	await("ok disabled", "ok erased")

	// Nor must the expectation outlast the operator's own cancellation.
	c.run(t, 3, "keyset delete erased --cancel")
	status, err := admin.ArchiveStatus(t.Context(), dir)
	must(t, err)
	following := admin.Names(status.Keysets, func(k admin.KeysetInfo) bool { return k.WillFollow })
	if want := []string{"disabled"}; !slices.Equal(following, want) || !slices.Equal(status.WillFollow, want) {
		t.Errorf("the node expects to follow %q, and marks %q; want %q", status.WillFollow, following, want)
	}
}
