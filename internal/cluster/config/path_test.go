package config

import (
	"strings"
	"testing"
)

func TestURLIsNoPath(t *testing.T) {
	for path, refused := range map[string]bool{
		"s3://documents/hunter2":    true,
		"S3://documents":            true,
		"git+ssh://u:hunter2@h/key": true,
		"file:///var/backups":       true,
		"s3:/documents":             false,
		"./s3://documents":          false,
		"C://backups":               false,
		"://backups":                false,
		"mirror/https://example":    false,
		"":                          false,
	} {
		_, inFlag := ExpandHome(path)
		_, inFile := resolve("/etc/tae/client.yaml", path)
		for _, err := range []error{inFlag, inFile} {
			if (err != nil) != refused || refused && strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%q: got %v, want refused = %t, and no password", path, err, refused)
			}
		}
	}
}
