package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestRetryAdviceIsOnlyForStandardInput(t *testing.T) {
	t.Parallel()
	s := e2e.NewSite(t)
	s.CreateKeysets(1)
	s.Write("plain", "order")
	s.StopNode("n2", os.Kill)
	s.StopNode("n3", os.Kill)
	for args, want := range map[string]bool{"-o out plain": false, "--armor plain": false, "-o out": true} {
		cmd := exec.Command(filepath.Join(e2e.Bin, "tae-client"), strings.Fields("encrypt --config app/client.yaml "+args)...)
		cmd.Dir, cmd.Stdin = s.Dir, strings.NewReader("order")
		out, _ := cmd.CombinedOutput()
		if !strings.Contains(string(out), "quorum") || strings.Contains(string(out), "from its start") != want {
			t.Errorf("%s: got %s, want no quorum, and the advice: %v", args, out, want)
		}
	}
}
