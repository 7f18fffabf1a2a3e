package repotest

import (
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// Every alert links to the section of the manual that names it.
func TestLinksFromAlerts(t *testing.T) {
	const page = "docs/operations/alerts.md"
	sections := map[string]string{}
	for _, section := range strings.Split(read(t, page), "\n## ")[1:] {
		heading, _, _ := strings.Cut(section, "\n")
		for anchor := range anchors("## " + heading) {
			sections["https://"+module+"blob/main/"+page+"#"+anchor] = section
		}
	}

	files, err := filepath.Glob("configs/prometheus/*alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, file := range files {
		var rules struct {
			Groups []struct {
				Rules []struct {
					Alert       string
					Annotations map[string]string
				}
			}
		}
		if err := yaml.Unmarshal([]byte(read(t, file)), &rules); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		for _, group := range rules.Groups {
			for _, rule := range group.Rules {
				if rule.Alert == "" { // a recording rule
					continue
				}
				found++
				if url := rule.Annotations["runbook_url"]; !strings.Contains(sections[url], "`"+rule.Alert+"`") {
					t.Errorf("%s: the runbook_url of %s is %q, which is no section of %s that names it", file, rule.Alert, url, page)
				}
			}
		}
	}
	if found < 40 {
		t.Errorf("only %d alerts found", found)
	}
}
