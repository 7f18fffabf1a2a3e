//go:build integration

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

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/testing/testtier"
)

// Today's Python module finds the row that the release's module wrote through Django, by each part of its key.
func TestIntegrationReleasedDjangoKeysAreFound(t *testing.T) {
	v080.onward(t, func(f fixture) {
		f = fixture{f.T, f.path("evictions")}
		f.replacePorts()
		f.startNodes()
		f.serve("default", 1)
		address := f.startAgent()

		here, err := os.Getwd()
		f.check(err)
		python := exec.CommandContext(f.Context(), testtier.Program(f, "/usr/bin/python3"), "-B", filepath.Join(here, "testdata/django_visits.py"), "read")
		python.Dir = f.dir
		python.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(here, "../../../examples/columns"),
			"VAULT_ADDR=http://"+address, "VAULT_TOKEN="+strings.TrimSpace(string(f.read("token"))))
		if got, err := python.CombinedOutput(); err != nil || string(got) != "ada@shop.test\nada@shop.test\n" {
			f.Errorf("got %s and %v, want the row twice", got, err)
		}
	})
}

// startAgent returns the address of an agent once it listens.
func (f fixture) startAgent() string {
	ports, free, err := devcluster.FreePorts(1)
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
