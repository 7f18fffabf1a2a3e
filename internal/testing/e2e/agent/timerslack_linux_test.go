//go:build system

package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/workspace"
)

func TestServersRelaxOnlyDefaultTimerSlack(t *testing.T) {
	e2e.SkipWithCgo(t, "a program cannot set the timer slack of its other threads")
	c := e2e.NewCluster(t, 3, 2)
	for _, test := range []struct {
		name            string
		inherited, want uintptr // in nanoseconds
	}{
		{"Linux's default", 50_000, 1_000_000},
		{"an operator's smaller slack", 10_000, 10_000},
		{"an operator's larger slack", 2_000_000, 2_000_000},
	} {
		t.Run(test.name, func(t *testing.T) {
			defer bequeathSlack(t, test.inherited)()
			c.StopNode(1)
			e2e.OrFatal(t, c.StartNode(1))
			e2e.OrFatal(t, c.AwaitNode(t.Context(), 1))
			a := startAgent(t, c.ClientConfig(), filepath.Join(workspace.ShortDir(t), "agent.sock"))
			a.post(t, "encrypt/default", `{"plaintext":"AA=="}`) // it serves only after it has set the slack

			checkSlack(t, "node", e2e.NodePID(t, c.NodeDirs()[0]), test.want)
			checkSlack(t, "agent", a.cmd.Process.Pid, test.want)
		})
	}
}

// bequeathSlack sets the slack of the processes that this goroutine starts, until restore is called.
func bequeathSlack(t *testing.T, slack uintptr) (restore func()) {
	runtime.LockOSThread()
	before, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	e2e.OrFatal(t, err)
	e2e.OrFatal(t, unix.Prctl(unix.PR_SET_TIMERSLACK, slack, 0, 0, 0))
	return func() {
		e2e.OrFatal(t, unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(before), 0, 0, 0))
		runtime.UnlockOSThread()
	}
}

func checkSlack(t *testing.T, name string, pid int, want uintptr) {
	t.Helper()
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	e2e.OrFatal(t, err)
	for _, thread := range threads {
		text, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
		if errors.Is(err, fs.ErrPermission) {
			t.Skip("reading the slack of another process needs CAP_SYS_NICE")
		}
		e2e.OrFatal(t, err)
		if got := strings.TrimSpace(string(text)); got != fmt.Sprint(want) {
			t.Errorf("%s, thread %s: got a slack of %s ns, want %d", name, thread.Name(), got, want)
		}
	}
}
