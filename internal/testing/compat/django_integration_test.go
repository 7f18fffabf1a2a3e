//go:build system && integration

package compat

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/testing/testtier"
)

// Today's Python module finds the row that the release's module wrote through Django, by each part of its key.
func TestIntegrationReleasedDjangoKeysAreFound(t *testing.T) {
	findDjangoRow(t, v080, "django_visits.py", 2)
}

// It also finds a row by each kind of value that Django spells in its own way.
func TestIntegrationReleasedDjangoValuesAreFound(t *testing.T) {
	findDjangoRow(t, v090, "django_values.py", 6)
}

// Before format 3, the tokens do not show that a reindex has overtaken a search. It must fail instead of finding nothing.
func TestIntegrationPythonSearchNoticesReindex(t *testing.T) {
	t.Parallel()
	for _, caller := range []string{"table", "statement"} {
		t.Run(caller, func(t *testing.T) {
			t.Parallel()
			f := v0170.unpack(t)
			f.start()

			const want = "accounts.email was reindexed during the search; retry it\n1\n"
			if got, err := f.python("overtaken_search.py", caller, filepath.Join(bin, "tae-client")); err != nil || got != want {
				t.Errorf("got %q and %v, want %q", got, err, want)
			}
		})
	}
}

func findDjangoRow(t *testing.T, first release, script string, searches int) {
	first.onward(t, func(f fixture) {
		f = f.within("evictions")
		f.replacePorts()
		f.startNodes()
		f.serve("default", 1)

		if got, err := f.python(script, "read"); err != nil || got != strings.Repeat("ada@shop.test\n", searches) {
			f.Errorf("got %s and %v, want the row %d times", got, err, searches)
		}
	})
}

// python runs a script of testdata with today's module and a new agent, and returns both outputs.
func (f fixture) python(script string, args ...string) (string, error) {
	address := f.startAgent()
	here, err := os.Getwd()
	f.check(err)

	args = append([]string{"-B", filepath.Join(here, "testdata", script)}, args...)
	python := exec.CommandContext(f.Context(), testtier.Program(f, "/usr/bin/python3"), args...)
	python.Dir = f.dir
	python.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(here, "../../../examples/columns"), "TAE_CONFIG=cluster/client.yaml",
		"VAULT_ADDR=http://"+address, "VAULT_TOKEN="+strings.TrimSpace(string(f.read("token"))))
	out, err := python.CombinedOutput()
	return string(out), err
}

// startAgent returns the address of an agent once it listens.
func (f fixture) startAgent() string {
	ports, free, err := loopback.FreePorts(1)
	f.check(err)
	f.Cleanup(free)
	address := fmt.Sprintf("127.0.0.1:%d", ports[0])
	agent := f.command("tae-client", "agent", "--listen", address, "--token-file", "token")
	agent.Stderr = f.Output()
	f.check(agent.Start())
	f.Cleanup(func() { _ = agent.Wait() }) // the end of the test's context kills it
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			f.check(conn.Close())
			return address
		}
		if time.Now().After(deadline) {
			f.Fatal(err)
		}
	}
}
