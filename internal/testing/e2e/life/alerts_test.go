//go:build system

package life

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// This file asks promtool which of the shipped alerts would fire if the nodes' metrics stayed as they are.

// checkAlerts applies during a long wait, once the cluster is healthy.
func (l *life) checkAlerts() {
	if !l.inWait() || !l.complete() {
		return
	}
	if !testtier.Installed(l.T, "promtool") {
		l.Log("the alerts are not checked without promtool")
		return
	}
	l.await(waitsAreQuiet, l.alerts)
}

// An inputSeries is part of a test file of promtool.
type inputSeries struct {
	Series string `json:"series"`
	Values string `json:"values"`
}

// alerts evaluates the rules once an hour, for longer than any alert waits.
func (l *life) alerts() error {
	var input []inputSeries
	for _, node := range l.nodes {
		series, err := l.scrape(node)
		if err != nil {
			return err
		}
		input = append(input, series...)
	}
	rules, err := filepath.Abs("../../../../configs/prometheus/alerts.yaml")
	e2e.OrFatal(l.T, err)
	query := fmt.Sprintf(`ALERTS{alertstate="firing",alertname!~%q}`, strings.Join(l.excusedAlerts(), "|"))
	file, err := json.Marshal(map[string]any{ // JSON is YAML
		"rule_files": []string{rules}, "evaluation_interval": "1h",
		"tests": []any{map[string]any{
			"interval": "1h", "input_series": input,
			"promql_expr_test": []any{map[string]any{"expr": query, "eval_time": "25h"}},
		}},
	})
	e2e.OrFatal(l.T, err)
	l.Save("prometheus", "test.yaml", string(file))
	return l.try("prometheus", testtier.Program(l.T, "promtool")+" test rules test.yaml").err
}

// excusedAlerts returns those that the metrics of this moment cannot decide.
func (m *model) excusedAlerts() []string {
	// A node finds out only every ten minutes that it will follow others, and the alert waits a day.
	restored := func(word string) bool { return m.keysets[word].restored }
	expected := slices.ContainsFunc(m.suspended(), m.hasFollower) || slices.ContainsFunc(m.leftover(), restored)
	return when(expected, []string{"TaeWithdrawalMissed"})
}

// A constant counter or histogram raises no alert, and each series costs promtool time.
var (
	sample     = regexp.MustCompile(`(?m)^(tae_\w+)(?:\{(.*)\})? (\S+)$`)
	cumulative = regexp.MustCompile(`_(total|bucket|sum|count)$`)
)

// scrape returns a node's gauges, with the labels that Prometheus would add.
func (l *life) scrape(node string) ([]inputSeries, error) {
	client := http.Client{Timeout: *patience}
	response, err := client.Get("http://" + l.ops[node] + "/metrics")
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	lostCopies, err := l.hasLostCopies(node)
	if err != nil {
		return nil, err
	}
	constant := func(name, labels, value string) inputSeries {
		return inputSeries{fmt.Sprintf(`%s{job="tae",instance=%q,%s}`, name, node, labels), value + "+0x25"}
	}
	series := []inputSeries{constant("up", "", "1")}
	for _, m := range sample.FindAllStringSubmatch(string(body), -1) {
		name, labels, value := m[1], m[2], m[3]
		excused := lostCopies && name == "tae_backup_problem" && strings.Contains(labels, "holder")
		if !cumulative.MatchString(name) && !excused {
			series = append(series, constant(name, labels, value))
		}
	}
	return series, nil
}

// hasLostCopies reports whether a node misses holders of archives, and only of keysets that still exist.
// A lost or restored node causes that, and no wait does.
func (l *life) hasLostCopies(node string) (bool, error) {
	status, err := l.status(node)
	if err != nil {
		return false, err
	}
	lost := false
	for _, p := range status.Backup.Problems {
		if p.Kind != admin.BackupFewHolders && p.Kind != admin.BackupLostHolder {
			continue
		}
		if slices.ContainsFunc(l.in(erased), func(word string) bool { return strings.Contains(p.Text, nameOf(word)) }) {
			return false, nil
		}
		lost = true
	}
	return lost, nil
}
