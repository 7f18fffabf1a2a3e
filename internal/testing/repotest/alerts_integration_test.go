//go:build integration

package repotest

import (
	"os/exec"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

func TestIntegrationAlertRules(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), testtier.Program(t, "promtool"), "test", "rules", "configs/prometheus/alerts_test.yaml", "configs/prometheus/alerts-days_test.yaml", "configs/prometheus/client-alerts_test.yaml")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
