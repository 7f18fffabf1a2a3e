//go:build integration

package doctor

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/testtier"
)

// Each alert fires just after the delay that TestDoctorWarnsWhenAlertsFire assumes, and not just before.
func TestIntegrationAlertsFireWithDoctor(t *testing.T) {
	dir, rules := t.TempDir(), alertRules(t)
	write := func(name string, content map[string]any) string {
		text, err := json.Marshal(content) // JSON is YAML
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}

	args := []string{"test", "rules"}
	for name, s := range alertStates {
		rule := write(name+".yaml", map[string]any{"groups": []any{map[string]any{"name": "tae", "rules": []any{rules[name]}}}})
		checks := []any{firingAt(s.delay+s.step(), 1)}
		if s.delay > 0 {
			checks = append(checks, firingAt(s.delay-s.step(), 0))
		}
		test := map[string]any{"interval": inSeconds(s.step()), "input_series": s.series(), "promql_expr_test": checks}
		file := map[string]any{"rule_files": []string{rule}, "evaluation_interval": inSeconds(s.step()), "tests": []any{test}}
		args = append(args, write(name+"_test.yaml", file))
	}
	if out, err := exec.CommandContext(t.Context(), testtier.Program(t, "promtool"), args...).CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}

func inSeconds(d time.Duration) string { return fmt.Sprintf("%.0fs", d.Seconds()) }

func firingAt(age time.Duration, want int) map[string]any {
	return map[string]any{
		"expr":        `group(ALERTS{alertstate="firing"}) or vector(0)`,
		"eval_time":   inSeconds(age),
		"exp_samples": []any{map[string]any{"labels": "{}", "value": want}},
	}
}

// series returns the gauges from the start of the state until after its delay.
func (s alertState) series() (input []map[string]string) {
	values := map[string]string{}
	for age := time.Duration(0); age <= s.delay+s.step(); age += s.step() {
		for series, value := range s.after(age).gauges {
			values[series] += fmt.Sprintf("%f ", value)
		}
	}
	for series, list := range values {
		input = append(input, map[string]string{"series": series, "values": list})
	}
	return input
}
