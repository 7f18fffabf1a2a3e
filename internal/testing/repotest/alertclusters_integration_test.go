//go:build integration

package repotest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// cluster adds 15 minutes of nodes that hold the keyset t1 with threshold 2, and require full checks.
// Without a name, they lack the label tae_cluster.
func (c *alertCases) cluster(name string, nodes, up int) {
	for i := range nodes {
		labels := fmt.Sprintf(`job="tae",instance="n%d"%s`, i+1, clusterLabel(name))
		if i >= up {
			c.series(1, 1, "up{"+labels+"}", "0x15")
			continue
		}
		c.series(1, 1, "up{"+labels+"}", "1x15")
		c.series(1, 1, "tae_keyset_files_damaged{"+labels+"}", "0x15")
		for metric, value := range map[string]int{"members": nodes, "reachable": up, "margin": up - 2, "write_margin": up - 3} {
			c.series(1, 1, "tae_quorum_"+metric+`{keyset="@",`+labels+"}", fmt.Sprint(value, "x15"))
		}
	}
}

func clusterLabel(name string) string {
	if name == "" {
		return ""
	}
	return fmt.Sprintf(",tae_cluster=%q", name)
}

// Without tae_cluster, the expected labels are those of 0.14.0, on which routes and silences rely.
func TestIntegrationAlertsKeepClustersApart(t *testing.T) {
	var c alertCases
	for _, name := range []string{"", "prod"} {
		own := clusterLabel(name)
		begin := func(up int) {
			c.begin(fmt.Sprintf("%d nodes are up in %q", up, name))
			c.cluster(name, 4, up)
			if name != "" {
				c.cluster("staging", 4, 4)
			}
		}
		expect := func(alert, labels string) { c.expectLabels(alert, "15m", strings.TrimPrefix(labels+own, ",")) }
		for up, alert := range []string{"TaeQuorumLost", "TaeWritesStopped", "TaeNoWriteMargin"} {
			begin(up + 1)
			expect(alert, `keyset="t1"`)
		}
		begin(0)
		expect("TaeClusterDown", "")

		begin(4)
		c.series(2, 2, `tae_quorum_margin{keyset="@"`+own+"}", "1 stale")
		c.series(2, 2, `tae_quorum_margin{keyset="@",tae_cluster="staging"}`, "1x15")
		expect("TaeKeysetAbsent", `keyset="t2"`)

		begin(4)
		c.series(1, 1, `tae_request_wait_seconds_total{instance="n1"`+own+"}", "0+600x15")
		c.series(1, 1, `tae_request_seconds_count{instance="n1",op="encrypt"`+own+"}", "0+600x15")
		c.series(1, 1, `tae_request_seconds_count{instance="n1",op="encrypt",tae_cluster="staging"}`, "0+60000x15")
		expect("TaeOverloaded", `instance="n1"`)

		c.begin("all targets vanish")
		c.series(1, 1, `up{job="tae"`+own+"}", "1 stale")
		expect("TaeClusterDown", "")
	}

	c.begin("the targets of one cluster vanish")
	c.cluster("staging", 4, 4)
	c.series(1, 1, `up{job="tae",tae_cluster="prod"}`, "1 stale")
	c.expectLabels("TaeClusterDown", "15m", `tae_cluster="prod"`)

	for _, alert := range []string{"TaeClusterDown", "TaeKeysetAbsent"} {
		c.begin("adding the label does not raise " + alert)
		c.series(1, 1, `up{job="tae"}`, "1 stale")
		c.series(1, 1, `tae_quorum_margin{keyset="@"}`, "1 stale")
		c.cluster("prod", 4, 4)
		c.expectLabels(alert, "15m")
	}

	c.begin("agents of two clusters have the same address")
	for up, name := range []string{"prod", "staging"} {
		c.series(1, 1, `tae_client_margin{keyset="@",instance="a"`+clusterLabel(name)+"}", "0x15")
		c.series(1, 1, `tae_client_node_up{node="n1",instance="a"`+clusterLabel(name)+"}", fmt.Sprint(up, "x15"))
	}
	c.expectLabels("TaeClientNoMargin", "15m", `keyset="t1",instance="a",tae_cluster="prod"`)

	c.run(t, "1m")
}

// colours returns a query with one series for each colour in which the panel shows a value.
func (p panel) colours() string {
	var parts []string
	for _, target := range p.Targets {
		steps := p.FieldConfig.Defaults.Thresholds.Steps
		for _, o := range p.FieldConfig.Overrides {
			if o.Matcher.Options == target.RefID {
				steps = o.Properties[0].Value.Steps
			}
		}
		for i, step := range steps {
			expr := "(" + target.Expr + ")"
			if i > 0 {
				expr += fmt.Sprint(" >= ", step.Value)
			}
			if i+1 < len(steps) {
				expr += fmt.Sprint(" < ", steps[i+1].Value)
			}
			parts = append(parts, fmt.Sprintf(`label_replace(group(%s), "colour", %q, "", "")`, expr, step.Color))
		}
	}
	return strings.Join(parts, " or ")
}

func TestIntegrationDashboardColours(t *testing.T) {
	all := dashboardPanels(t)
	stats := slices.DeleteFunc(slices.Clone(all), func(p panel) bool { return p.Type != "stat" })
	var c alertCases
	for _, state := range []struct {
		cluster            string
		nodes, up, tenants int    // the tenants are healthy
		colours            string // of nodes, alerts, margin, write margin and damaged files
	}{
		{"", 4, 4, 0, "green,green,green,green,green"},
		{"prod", 3, 3, 0, "green,green,green,green,green"},
		{"prod", 4, 3, 0, "red,red,orange,orange,green"},
		{"prod", 4, 2, 0, "red,red,orange,red,green"},
		{"prod", 4, 1, 30, "red,red,red green,red,green"},
		{"prod", 4, 0, 0, "red,red,,,"},
	} {
		c.begin(fmt.Sprintf(`"%v"`, state))
		c.cluster(state.cluster, state.nodes, state.up)
		c.cluster("healthy", 4, 4)
		c.cluster("broken", 4, 1)
		c.series(1, state.tenants, `tae_quorum_margin{keyset="tenant-@",tae_cluster="prod"}`, "2x15")
		c.WriteString("    promql_expr_test:\n")
		for i, colours := range strings.Split(state.colours, ",") {
			fmt.Fprintf(&c, "      - eval_time: 6m\n        expr: %q\n        exp_samples:\n", strings.ReplaceAll(stats[i].colours(), "$cluster", state.cluster))
			for colour := range strings.FieldsSeq(colours) {
				fmt.Fprintf(&c, "          - {labels: '{colour=%q}', value: 1}\n", colour)
			}
		}
	}

	c.begin("every query is valid, and shows nothing of another cluster")
	c.cluster("other", 4, 3)
	c.WriteString("    promql_expr_test:\n")
	for _, p := range all {
		for _, target := range p.Targets {
			fmt.Fprintf(&c, "      - {eval_time: 6m, expr: %q}\n", target.Expr)
		}
	}
	c.run(t, "1m")
}
