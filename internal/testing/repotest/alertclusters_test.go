package repotest

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

var (
	bareAggregation = regexp.MustCompile(`\b(sum|min|max|avg|group|count|count_values|stddev|stdvar|topk|bottomk|quantile|scalar)\s*\(`)
	labelList       = regexp.MustCompile(`\b(by|on|without|ignoring)\s*\(([^)]*)\)`)
)

// mixingClusters returns the aggregations and matches of an expression that disregard the label tae_cluster.
func mixingClusters(expr string) []string {
	found := bareAggregation.FindAllString(expr, -1)
	for _, list := range labelList.FindAllStringSubmatch(expr, -1) {
		if keeps := list[1] == "by" || list[1] == "on"; keeps != strings.Contains(list[2], "tae_cluster") {
			found = append(found, list[0])
		}
	}
	return found
}

func TestAlertsKeepTheClusterLabel(t *testing.T) {
	for _, wrong := range []string{"sum(x)", "max by (keyset) (x)", "sum without (tae_cluster) (x)", "x and on () y", "x or ignoring (tae_cluster) y"} {
		if len(mixingClusters(wrong)) != 1 {
			t.Errorf("%s is accepted", wrong)
		}
	}
	for _, file := range alertFiles {
		var rules struct {
			Groups []struct {
				Rules []struct{ Alert, Expr string }
			}
		}
		if err := yaml.Unmarshal([]byte(read(t, file)), &rules); err != nil || len(rules.Groups) == 0 {
			t.Fatalf("%s has no rules: %v", file, err)
		}
		for _, group := range rules.Groups {
			for _, rule := range group.Rules {
				if found := mixingClusters(rule.Expr); len(found) > 0 {
					t.Errorf("%s drops tae_cluster in %q", rule.Alert, found)
				}
			}
		}
	}
}

type thresholds struct {
	Steps []struct {
		Color string
		Value float64 // from which it applies; the first step has none
	}
}

type panel struct {
	Title, Type string
	Targets     []struct{ RefID, Expr string }
	FieldConfig struct {
		Defaults  struct{ Thresholds thresholds }
		Overrides []struct {
			Matcher    struct{ Options string }
			Properties []struct{ Value thresholds }
		}
	}
}

func dashboardPanels(t *testing.T) []panel {
	var board struct{ Panels []panel }
	if err := json.Unmarshal([]byte(read(t, "configs/grafana/tae.json")), &board); err != nil || len(board.Panels) == 0 {
		t.Fatalf("the dashboard has no panels: %v", err)
	}
	return board.Panels
}

func TestDashboardPanels(t *testing.T) {
	selector := regexp.MustCompile(`\b(tae_\w+|up|ALERTS)\b(\{[^}]*\})?`)
	summedRate := regexp.MustCompile(`^sum by \([^)]*\) \(rate\(`)
	for _, p := range dashboardPanels(t) {
		if steps := p.FieldConfig.Defaults.Thresholds.Steps; p.Type == "stat" && (len(steps) == 0 || steps[0].Color == "green") {
			t.Errorf("%s is green without data", p.Title)
		}
		for _, target := range p.Targets {
			for _, s := range selector.FindAllString(target.Expr, -1) {
				if !strings.Contains(s, `tae_cluster="$cluster"`) {
					t.Errorf("%s: %s selects all clusters", p.Title, s)
				}
			}
			if summedRate.MatchString(target.Expr) && !strings.Contains(p.Title, "once for each node") {
				t.Errorf("%s does not say how it counts", p.Title)
			}
		}
	}
}
