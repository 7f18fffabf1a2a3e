package repotest

import (
	"regexp"
	"strings"
	"testing"
)

// The server for tests starts an ordinary agent, and so cannot weaken one.
func TestNodeDoesNotLinkAgent(t *testing.T) {
	all := list(t)
	for program, want := range map[string]bool{"cmd/tae-node": false, "cmd/tae-client": true} {
		seen := map[string]bool{}
		links(all, program, seen)
		if !seen[program] || seen["internal/agent"] != want {
			t.Errorf("%s: found: %v; links internal/agent: %v", program, seen[program], seen["internal/agent"])
		}
	}
}

func TestImageServesNoTestsByDefault(t *testing.T) {
	image := read(t, "configs/docker/Dockerfile")
	if !strings.HasSuffix(image, "\n"+`CMD ["run", "--dir", "/data"]`+"\n") || strings.Contains(image, "VAULT_") {
		t.Error("the image must run a node by default, and have no token")
	}
}

func TestExamplesKeepServerForTestsOnLoopback(t *testing.T) {
	examples := read(t, "docs/agent.md") + read(t, "README.md") + read(t, "cmd/tae-node/dev.go")
	for _, pattern := range []string{`ports: \["([^"]+)"`, `tae-node dev .*--transit (\S*:\d+)`} {
		found := regexp.MustCompile(pattern).FindAllStringSubmatch(examples, -1)
		if len(found) == 0 {
			t.Errorf("no example matches %s", pattern)
		}
		for _, match := range found {
			if !strings.HasPrefix(match[1], "127.0.0.1:") {
				t.Errorf("%s: the port is not on loopback", match[0])
			}
		}
	}
}
