package repotest

import (
	"bytes"
	"os"
	"regexp"
	"testing"
)

func TestCIRunsTestCommandOfReadme(t *testing.T) {
	readme, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	script, err := os.ReadFile(".ci/run")
	if err != nil {
		t.Fatal(err)
	}
	command := bytes.TrimSpace(regexp.MustCompile(`(?m)^    go test [^#\n]*`).Find(readme))
	if len(command) == 0 || !bytes.Contains(script, []byte("\t"+string(command)+"\n")) {
		t.Errorf("got the test command %q in the README, want one that is a line of .ci/run", command)
	}
}
