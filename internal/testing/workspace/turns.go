package workspace

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/rogpeppe/go-internal/lockedfile"
)

// BuildInTurn runs a go command once no other build of that kind runs, in any process of this user.
// go test runs packages side by side, and builds that take turns find each other's work in the cache.
// An error includes the command's output.
func BuildInTurn(kind string, build *exec.Cmd) error {
	lock := filepath.Join(os.TempDir(), fmt.Sprintf("tae-%s-%d.lock", kind, os.Getuid()))
	unlock, err := lockedfile.MutexAt(lock).Lock()
	if err != nil {
		return err
	}
	defer unlock()

	// The tools are faster with a larger heap. The user's own GOGC comes later, and so takes precedence.
	build.Env = append([]string{"GOGC=400"}, build.Environ()...)
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}
