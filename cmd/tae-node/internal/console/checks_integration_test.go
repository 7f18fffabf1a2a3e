//go:build integration && unix

package console

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tae/tae/internal/cli/doctor"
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
