// Package readme follows the README's tutorial with real programs.
package readme

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

func TestMain(m *testing.M) {
	e2e.Main(m)
}

// The commands under "Try it" in the README work when they are pasted into the terminals that it
// names, and print what it says. Installing is left out.
func TestReadmeTryIt(t *testing.T) {
	t.Parallel()
	readme, err := os.ReadFile("../../../README.md")
	e2e.OrFatal(t, err)
	_, section, _ := strings.Cut(string(readme), "\n## Try it\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(section, -1)
	next := func(want string) string {
		t.Helper()
		if len(blocks) == 0 || !strings.Contains(blocks[0], want) {
			t.Fatalf("got the remaining blocks %q, want %q in the first", blocks, want)
		}
		block := blocks[0]
		blocks = blocks[1:]
		return block
	}
	user := newTerminals(t)

	stopCluster := user.start(`export PATH="$GOPATH/bin:$PATH"`, next("tae-node dev"), "ready")
	variables := next("export TAE_CONFIG")
	checkPrinted(t, user.paste(variables+next("tae-client encrypt")), next("encrypted by"))
	checkPrinted(t, user.paste(variables+next("keyset rotate")), next("moved"))

	stopAgent := user.start(variables, next("tae-client agent"), "serving")
	call := next("curl")
	if testtier.Installed(t, "curl") {
		checkPrinted(t, user.paste(call), `"ciphertext":...`)
	} else {
		t.Log("the agent is not called without curl")
	}

	stopAgent()
	stopCluster()
	user.paste("test -e cluster/n4\n" + next("rm -r"))
	if left, err := os.ReadDir(user.dir); err != nil || len(left) != 0 {
		t.Errorf("%v is left behind, %v", left, err)
	}
	if len(blocks) > 0 {
		t.Errorf("%q was not run", blocks)
	}
}

// checkPrinted looks for the lines that a page shows, in their order.
func checkPrinted(t *testing.T, out, shown string) {
	t.Helper()
	unread := out
	for _, line := range strings.Split(strings.TrimSpace(shown), "\n") {
		want, open := strings.CutSuffix(strings.TrimSpace(line), "...") // what follows differs
		if !open {
			want += "\n"
		}
		_, rest, found := strings.Cut(unread, want)
		if !found {
			t.Fatalf("%q is not printed:\n%s", want, out)
		}
		unread = rest
	}
}

// terminals are the shells of a user who has run go install. A new one has the programs in GOPATH,
// but not on PATH.
type terminals struct {
	t           *testing.T
	dir, gopath string
}

func newTerminals(t *testing.T) terminals {
	gopath := t.TempDir()
	e2e.OrFatal(t, os.Symlink(e2e.Bin, filepath.Join(gopath, "bin")))
	return terminals{t: t, dir: t.TempDir(), gopath: gopath}
}

func (u terminals) shell(lines string) *exec.Cmd {
	shell := exec.CommandContext(u.t.Context(), "sh", "-ec", lines)
	shell.Dir = u.dir
	shell.Env = append(shell.Environ(), "GOPATH="+u.gopath)
	return shell
}

// paste runs lines, all of which must succeed, and returns what they print.
func (u terminals) paste(lines string) string {
	u.t.Helper()
	out, err := u.shell(lines).CombinedOutput()
	if err != nil {
		u.t.Fatalf("%s%v\n%s", lines, err, out)
	}
	return string(out)
}

// start runs a server, and waits for a line with the text ready. The result stands for Ctrl-C.
func (u terminals) start(variables, server, ready string) (interrupt func()) {
	u.t.Helper()
	shell := u.shell(variables + "\nexec " + server)
	pipe, err := shell.StdoutPipe()
	e2e.OrFatal(u.t, err)
	shell.Stderr = shell.Stdout
	e2e.OrFatal(u.t, shell.Start())
	u.t.Cleanup(func() { _ = shell.Wait() })

	limit := time.AfterFunc(2*time.Minute, func() { _ = shell.Process.Kill() })
	defer limit.Stop()
	var printed strings.Builder
	lines := bufio.NewScanner(io.TeeReader(pipe, &printed))
	for !strings.Contains(lines.Text(), ready) {
		if !lines.Scan() {
			u.t.Fatalf("%sended before it printed %q:\n%s", server, ready, &printed)
		}
	}

	return func() {
		u.t.Helper()
		e2e.OrFatal(u.t, shell.Process.Signal(os.Interrupt))
		_, err := io.Copy(&printed, pipe)
		if err := errors.Join(err, shell.Wait()); err != nil {
			u.t.Fatalf("%s%v\n%s", server, err, &printed)
		}
	}
}
