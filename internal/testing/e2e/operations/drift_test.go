//go:build system

package operations

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/testing/e2e"
)

// findingsOnClients runs a doctor, and returns its warnings and failures about the cluster file and clients.
func findingsOnClients(s *e2e.Site, program string, args ...string) (checks []string, commands []string) {
	s.Helper()
	cmd := exec.CommandContext(s.Context(), filepath.Join(e2e.Bin, program), append([]string{"doctor", "--json"}, args...)...)
	cmd.Dir = s.Dir
	out, _ := cmd.Output() // the findings say more than the exit code
	var report doctor.JSONReport
	s.Check(json.Unmarshal(out, &report))
	for _, f := range report.Findings {
		relevant := f.Check == "cluster file" || strings.HasPrefix(f.Check, "client")
		if relevant && f.Level != doctor.OK {
			checks = append(checks, string(f.Level)+" "+f.Check)
			commands = append(commands, f.Commands...)
		}
	}
	return checks, commands
}

func TestNodeThatMissedChangesIsMended(t *testing.T) {
	t.Parallel()
	s := e2e.NewSite(t)
	s.CreateKeysets(1)
	on := func(nodes, line string) {
		for node := range strings.FieldsSeq(nodes) {
			s.Exec("tae-node client " + line + " --dir " + node)
		}
	}
	ofNode := func(node string) ([]string, []string) {
		return findingsOnClients(s, "tae-node", "--dir", node)
	}
	expect := func(who string, got []string, want ...string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Fatalf("%s: got %q, want %q", who, got, want)
		}
	}
	for _, name := range []string{"added", "removed", "granted", "revoked"} {
		s.Exec("tae-client init --name " + name + " --keyset k0 --dir " + name + " n1.pub n2.pub n3.pub")
		if name != "added" {
			on("n1 n2 n3", "add "+name+"/"+name+".pub --grant k*=decrypt")
		}
	}
	s.Write("granted/cluster.yaml", s.Read("n1/cluster.yaml")) // as for a reader of columns
	s.StopNode("n3", syscall.SIGTERM)
	on("n1 n2", "add added/added.pub --grant k0=encrypt")
	on("n1 n2", "remove removed")
	on("n1 n2", "grant granted k*=encrypt")
	on("n1 n2", "revoke revoked k0=decrypt")

	checks, _ := findingsOnClients(s, "tae-client", "--config", "app/client.yaml")
	expect("an application", checks)
	checks, _ = findingsOnClients(s, "tae-client", "--config", "granted/client.yaml")
	expect("an application that trusts the removed key", checks, "warn cluster file")

	missed := []string{"fail cluster file", "warn client removed", "warn client added", "warn client granted", "warn client revoked"}
	checks, _ = ofNode("n3")
	expect("n3 while it is stopped", checks, missed...)
	s.StartNode("n3")
	s.Await("the connections of n3", func() bool {
		checks, _ = ofNode("n1")
		return len(checks) > 0
	})
	expect("n1", checks, "fail cluster file")
	checks, commands := ofNode("n3")
	expect("n3", checks, missed...)

	shell := exec.CommandContext(t.Context(), "sh", "-ec", strings.Join(commands, "\n"))
	shell.Dir, shell.Env = s.Dir, append(os.Environ(), "PATH="+e2e.Bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%q: %v\n%s", commands, err, out)
	}
	for _, node := range []string{"n1", "n3"} {
		checks, _ = ofNode(node)
		expect(node+" afterwards", checks)
	}

	// An operator who grants less on purpose is told so, and disturbs nobody else.
	on("n1", "revoke app k0=rotate")
	checks, _ = ofNode("n1")
	expect("the stricter node", checks, "warn client app")
	checks, _ = ofNode("n2")
	expect("another node", checks)
}
