package config

import (
	"os"
	"strings"
	"testing"
)

// docs/reference.md has a row for every setting of the two files, and names no other.
func TestReferenceListsSettings(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference.md")
	if err != nil {
		t.Fatal(err)
	}
	_, tables, _ := strings.Cut(string(page), "\n## Settings\n")
	tables, _, _ = strings.Cut(tables, "\n## ")
	for file, list := range map[string][]leaf{"node.yaml": leaves(new(Node)), "client.yaml": leaves(new(Client))} {
		_, table, ok := strings.Cut(tables, "\n| "+file+" |")
		if !ok {
			t.Errorf("no table for %s", file)
		}
		table, _, _ = strings.Cut(table, "\n\n")
		listed := map[string]bool{}
		for _, row := range strings.Split(table, "\n| ")[1:] {
			names, _, _ := strings.Cut(row, " | ")
			for _, name := range strings.Split(names, ", ") {
				listed[strings.Trim(name, "`")] = true
			}
		}
		for _, l := range list {
			if !listed[l.name] {
				t.Errorf("%s: setting %s is not there", file, l.name)
			}
			delete(listed, l.name)
		}
		for name := range listed {
			t.Errorf("%s has no setting %s", file, name)
		}
	}
}
