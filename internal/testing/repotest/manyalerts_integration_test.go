//go:build integration

package repotest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/testing/testtier"
)

// alertCases builds a test file for promtool, in which a sample lasts a minute.
type alertCases struct{ strings.Builder }

func (c *alertCases) begin(name string) {
	fmt.Fprintf(c, "  - name: %s\n    interval: 1m\n    input_series:\n", name)
}

// series adds one series for each of the keysets from first to last, whose name replaces @.
func (c *alertCases) series(first, last int, name, values string) {
	for i := first; i <= last; i++ {
		fmt.Fprintf(c, "      - {series: '%s', values: %s}\n", strings.ReplaceAll(name, "@", fmt.Sprint("t", i)), values)
	}
}

// expect gives, for the minutes from 0 on, how many alerts of a name fire with the label keyset and without.
func (c *alertCases) expect(alert string, counts ...[2]int) {
	c.WriteString("    promql_expr_test:\n")
	for minute, count := range counts {
		for i, match := range []string{"!=", "="} {
			fmt.Fprintf(c, `      - {eval_time: %dm, expr: 'count(ALERTS{alertname="%s",alertstate="firing",keyset%s""}) or vector(0)', exp_samples: [{labels: "{}", value: %d}]}`+"\n",
				minute, alert, match, count[i])
		}
	}
}

func TestIntegrationAlertsCountManyKeysets(t *testing.T) {
	nodeRules, clientRules := read(t, "configs/prometheus/alerts.yaml"), read(t, "configs/prometheus/client-alerts.yaml")
	none, one, counted, named := [2]int{}, [2]int{1, 0}, [2]int{0, 1}, [2]int{bulk.Many, 0}
	var c alertCases

	for alert, metric := range map[string]string{"TaeQuorumLost": "tae_quorum_margin", "TaeClientQuorumLost": "tae_client_margin"} {
		c.begin(alert + " goes on while the number crosses the bound")
		c.series(1, 1, metric+`{keyset="@",instance="a"}`, "-1 -1 -1 -1 -1 -1 -1 1")
		c.series(2, bulk.Many, metric+`{keyset="@",instance="a"}`, "1 -1 -1 -1 -1 -1 1 1")
		c.series(0, 0, metric+`{keyset="@",instance="a"}`, "1 1 -1 -1 1 -1 1 1")
		c.expect(alert, none, one, named, counted, named, named, one, none)
	}

	c.begin("a node has yet to hear of each minute's sign-ups")
	c.series(1, 25, `tae_quorum_margin{keyset="@"}`, "-1 2 2")
	c.series(26, 50, `tae_quorum_margin{keyset="@"}`, "_ -1 2")
	c.series(51, 75, `tae_quorum_margin{keyset="@"}`, "_ _ -1")
	c.expect("TaeQuorumLost", none, none, none)

	c.begin("epochs are not counted as keysets")
	for _, epoch := range []string{"1", "2"} {
		c.series(1, bulk.Many, `tae:wait_seconds{alert="TaeEpochOutlived",keyset="@",epoch="`+epoch+`"}`, "0 0")
	}
	c.series(0, 0, `tae:wait_seconds{alert="TaeEpochOutlived",keyset="@",epoch="3"}`, "_ 0")
	c.expect("TaeEpochOutlived", [2]int{2 * bulk.Many, 0}, counted)

	c.begin("a dead node is one alert with a count")
	c.series(1, 30, `tae_quorum_members{keyset="@"}`, "4x5")
	c.series(1, 30, `tae_quorum_reachable{keyset="@"}`, "3x5")
	c.expect("TaeQuorumDegraded", none, none, none, none, none, counted)
	c.WriteString(`    alert_rule_test:
      - eval_time: 5m
        alertname: TaeQuorumDegraded
        exp_alerts:
          - exp_labels: {severity: warn}
            exp_annotations:
              summary: Not all members serve each of 30 keysets
              remedy: tae-client doctor names them. Restore them before taking another node down.
              runbook_url: https://` + module + "blob/main/docs/operations/alerts.md#a-node-is-down\n")

	for keysets, want := range map[int]struct{ labels, summary string }{
		1:  {", keyset: t1", "t1 stops at the end of its era, after 2 more epochs"},
		30: {"", "each of 30 keysets stops at the end of its era, within three epochs"},
	} {
		c.begin(fmt.Sprint("the era ends in ", keysets, " keysets"))
		c.series(1, keysets, `tae_era_epochs_left{keyset="@"}`, "2x10")
		c.series(1, keysets, `tae_rotation_period_seconds{keyset="@"}`, "60x10")
		fmt.Fprintf(&c, `    alert_rule_test:
      - eval_time: 10m
        alertname: TaeEraEnding
        exp_alerts:
          - exp_labels: {severity: warn%s}
            exp_annotations:
              summary: Scheduled rotation of %s
              remedy: Upgrade all clients. In the era's last epoch, run tae-node keyset rotate --new-era.
              runbook_url: https://%sblob/main/docs/operations/alerts.md#no-new-epoch-is-created
`, want.labels, want.summary, module)
	}

	// Every alert whose text names a keyset takes that way, and has a condition.
	for _, rule := range strings.Split(nodeRules+clientRules, "- alert: ")[1:] {
		alert, _, _ := strings.Cut(rule, "\n")
		counts := regexp.MustCompile(`tae:(client_)?alert\{alert="` + alert + `"\}`).MatchString(rule)
		hasCondition := strings.Contains(nodeRules+clientRules, "labels: {alert: "+alert+"}")
		if namesKeyset := strings.Contains(rule, "$labels.keyset"); namesKeyset != counts || counts != hasCondition {
			t.Errorf("%s: names a keyset: %v, counts: %v, has a condition: %v", alert, namesKeyset, counts, hasCondition)
		}
	}

	dir := t.TempDir()
	for name, text := range map[string]string{"nodes.yaml": nodeRules, "clients.yaml": clientRules, "test.yaml": "rule_files: [nodes.yaml, clients.yaml]\ntests:\n" + c.String()} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), testtier.Program(t, "promtool"), "test", "rules", filepath.Join(dir, "test.yaml")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
