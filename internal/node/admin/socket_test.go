package admin

import (
	"errors"
	"os"
	"strings"
	"testing"
)

func TestOnlyANodeIsToldToStart(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.MkdirAll("c/n1", 0o700), os.WriteFile("c/n1/node.yaml", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{
		"c/n1":           "start it with `tae-node run --dir c/n1`",
		"c":              "not a node's directory",
		"c/n11":          "not a node's directory",
		"c/n1/node.yaml": "not a node's directory",
	} {
		if _, err := Status(t.Context(), dir); !errors.Is(err, ErrNotRunning) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want ErrNotRunning with %q", dir, err, want)
		}
	}
}
