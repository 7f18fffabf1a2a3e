package devcluster

import (
	"os"
	"os/exec"
	"path/filepath"

	"github.com/tae/tae/internal/base/shellwords"
)

// FirstSteps returns a note with the lines that a new user pastes into a POSIX shell. They work in
// any directory, and write no file there.
func (c *Cluster) FirstSteps() string { return firstSteps(c.ClientConfig(), findClient()) }

// findClient returns the path of the tae-client beside this program or on PATH, or else "".
func findClient() string {
	candidates := []string{"tae-client"}
	if self, err := os.Executable(); err == nil {
		candidates = []string{filepath.Join(filepath.Dir(self), "tae-client"), "tae-client"}
	}
	for _, name := range candidates {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

func firstSteps(clientConfig, clientProgram string) string {
	action := "install tae-client, and paste"
	lines := "  export TAE_CONFIG=" + shellwords.Quote(clientConfig) + "\n"
	if clientProgram != "" {
		action = "paste"
		// The user may have set PATH only in this terminal.
		lines += "  export PATH=" + shellwords.Quote(filepath.Dir(clientProgram)) + `:"$PATH"` + "\n"
	}
	lines += `  echo "my secret" | tae-client encrypt | tae-client decrypt` + "\n"
	return "\nThe cluster runs until you press Ctrl-C. To use it, " + action + " these lines into another terminal:\n\n" + lines + "\n"
}
