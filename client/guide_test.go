package client_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Every line of Go in the guide is also in an example, and so is tested.
func TestGuide(t *testing.T) {
	guide, err := os.ReadFile("../docs/sdk.md")
	if err != nil {
		t.Fatal(err)
	}
	examples, err := os.ReadFile("example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	have := "\n" + unindented(string(examples)) + "\n"
	blocks := regexp.MustCompile("(?ms)^ *```go\n(.*?)^ *```$").FindAllStringSubmatch(string(guide), -1)
	if len(blocks) < 5 {
		t.Fatalf("only %d pieces found", len(blocks))
	}
	for _, b := range blocks {
		if !strings.Contains(have, "\n"+unindented(b[1])+"\n") {
			t.Errorf("in no example:\n%s", b[1])
		}
	}
	if strings.Contains(have, "\n"+unindented("object := orders.Encrypt()")+"\n") {
		t.Error("control: what is in no example is found")
	}
}

func unindented(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	return strings.Join(lines, "\n")
}
