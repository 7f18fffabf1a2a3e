//go:build system

package operations

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// Two demos at once do not get in each other's way, and leave nothing behind.
func TestDemoTwiceAtOnce(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	var group sync.WaitGroup
	for i := range 2 {
		group.Go(func() {
			cmd := exec.CommandContext(t.Context(), filepath.Join(e2e.Bin, "tae-node"), "demo")
			cmd.Env = append(os.Environ(), "TMPDIR="+temp)
			out, err := cmd.CombinedOutput()
			if err != nil || !strings.Contains(string(out), "all checks passed") {
				t.Errorf("demo %d: %v\n%s", i, err, out)
			}
		})
	}
	group.Wait()
	if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v %v", left, err)
	}
}
