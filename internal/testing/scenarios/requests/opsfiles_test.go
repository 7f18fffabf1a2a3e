//go:build system

package requests

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

// metricNames are the families that a node of a cluster shows.
func metricNames(t *testing.T) (names []string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithMetrics(), withFullChecks("*"), withApprovals(func(int) int { return 2 }))
		get := scenarios.OpsOf(t, c, 1)
		time.Sleep(time.Second)
		_, body := get("/metrics")
		p := expfmt.NewTextParser(model.UTF8Validation)
		families, err := p.TextToMetricFamilies(strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		for name, f := range families {
			names = append(names, name)
			if f.GetType().String() == "HISTOGRAM" {
				names = append(names, name+"_bucket", name+"_sum", name+"_count")
			}
		}
	})
	// Only a node with its log in a directory has these; TestAuditGauges reads them there.
	return append(names, "tae_audit_oldest_entry_timestamp_seconds", "tae_audit_unshipped_seconds", "tae_audit_shipping_gap")
}

var metricName = regexp.MustCompile(`\btae_[a-z0-9_]+`)

var histogramPart = regexp.MustCompile(`_(bucket|sum|count)$`)

// missingMetrics are the metrics that a text names and no node has.
func missingMetrics(text string, names []string) (missing []string) {
	for _, name := range metricName.FindAllString(text, -1) {
		if !slices.Contains(names, name) && name != "tae_cluster" { // which is a label
			missing = append(missing, name)
		}
	}
	return missing
}

// The alert rules and the dashboard ask for metrics that exist, and the documentation names
// all of them.
func TestAlertsAndDashboardUseMetricsThatExist(t *testing.T) {
	names := metricNames(t)
	if len(missingMetrics("sum(tae_quorum_margins)", names)) != 1 {
		t.Fatal("a misspelt metric is not found")
	}
	for _, file := range []string{"../../../../configs/prometheus/alerts.yaml", "../../../../configs/grafana/tae.json"} {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !metricName.Match(b) {
			t.Errorf("%s names no metric", file)
		}
		for _, name := range missingMetrics(string(b), names) {
			t.Errorf("%s: no node has a metric %s", file, name)
		}
	}
	page, err := os.ReadFile("../../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		base := histogramPart.ReplaceAllString(name, "")
		if metricName.MatchString(name) && !strings.Contains(string(page), "`"+base+"`") {
			t.Errorf("docs/reference/metrics.md lacks %s; run `make docs`", base)
		}
	}
}

// Every metric is on the dashboard or in an alert rule: one that nobody looks at is none.
func TestEveryMetricIsShown(t *testing.T) {
	var shown []string
	for _, file := range []string{"../../../../configs/prometheus/alerts.yaml", "../../../../configs/grafana/tae.json"} {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		shown = append(shown, metricName.FindAllString(string(b), -1)...)
	}
	count := 0
	for _, name := range metricNames(t) {
		if !metricName.MatchString(name) || histogramPart.MatchString(name) {
			continue
		}
		count++
		if !slices.Contains(shown, name) && !slices.Contains(shown, name+"_bucket") {
			t.Errorf("%s is neither on the dashboard nor in an alert rule", name)
		}
	}
	if count < 15 {
		t.Errorf("%d metrics of a node", count)
	}
}

func TestAlertsAreWellFormed(t *testing.T) {
	b, err := os.ReadFile("../../../../configs/prometheus/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var rules struct {
		Groups []struct {
			Name  string
			Rules []struct {
				Alert, Expr, For    string
				Labels, Annotations map[string]string
			}
		}
	}
	if err := yaml.Unmarshal(b, &rules); err != nil || len(rules.Groups) != 3 {
		t.Fatal(err)
	}
	for _, r := range slices.Concat(rules.Groups[0].Rules, rules.Groups[1].Rules, rules.Groups[2].Rules) {
		if s := r.Labels["severity"]; r.Alert == "" || r.Expr == "" || s != "page" && s != "warn" || r.Annotations["summary"] == "" || r.Annotations["remedy"] == "" {
			t.Errorf("%s: %+v", r.Alert, r)
		}
		if strings.Count(r.Expr, "(") != strings.Count(r.Expr, ")") {
			t.Errorf("%s: %s", r.Alert, r.Expr)
		}
	}
	var board struct{ Panels []struct{ Title string } }
	if b, err = os.ReadFile("../../../../configs/grafana/tae.json"); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(b, &board); err != nil || len(board.Panels) == 0 {
		t.Error("dashboard:", err)
	}
}
