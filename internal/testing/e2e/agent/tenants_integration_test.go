//go:build system && unix && integration

package agent

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/vaulttest"
)

// hvac and Vault's Go client sign up the same tenants through two agents, while a node is killed and
// started again. Some tenants are then erased. An earlier tenant works throughout.
func TestIntegrationTenants(t *testing.T) {
	testtier.Costly(t)
	const tenants, erased = 200, 20
	goClient := filepath.Join(t.TempDir(), "signup")
	if out, err := exec.Command("go", "-C", "../../interop", "build", "-mod=mod", "-o", goClient, "./signup").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	cluster := e2e.StartRequiring(t, true)
	e2e.AllowTenants(t, "dev", cluster.NodeDirs()...)
	var agents [2]vaulttest.Server
	for i := range agents {
		agents[i], _ = startAgentFrom(t, e2e.Bin, cluster.ClientConfig(), "--serve", "tenant-*")
		keepUsing(t, agents[i], "tenant-steady")
	}
	var names []string
	for i := range tenants {
		names = append(names, fmt.Sprintf("tenant-%03d", i))
	}

	var outputs [2]strings.Builder
	var running []*exec.Cmd
	for i, program := range [][]string{{goClient}, {"/usr/bin/python3", "testdata/signup.py"}} { // Debian installs hvac for its own Python only
		cmd := exec.CommandContext(t.Context(), program[0], append(program[1:], names...)...)
		cmd.Env, cmd.Stdout, cmd.Stderr = agents[i].Env(t), &outputs[i], t.Output()
		e2e.OrFatal(t, cmd.Start())
		running = append(running, cmd)
	}
	awaitServed(t, cluster.NodeDirs()[2], tenants/4)
	cluster.KillNode(3)
	e2e.OrFatal(t, cluster.StartNode(3))
	for _, cmd := range running {
		e2e.OrFatal(t, cmd.Wait())
	}
	for _, dir := range cluster.NodeDirs() {
		if got := len(awaitServed(t, dir, tenants+2)); got != tenants+2 { // with default and tenant-steady
			t.Errorf("%s has %d keysets and attempts", dir, got)
		}
	}

	erase(t, cluster, names[:erased])
	for i := range outputs {
		other, opened := agents[1-i], 0
		for line := range strings.Lines(outputs[i].String()) {
			name, ciphertext, _ := strings.Cut(strings.TrimSpace(line), " ")
			body := fmt.Sprintf(`{"ciphertext":%q}`, ciphertext)
			if name < names[erased] {
				expectStatus(t, other, http.StatusBadRequest, http.MethodPost, "transit/decrypt/"+name, body)
				expectStatus(t, other, http.StatusNotFound, http.MethodGet, "transit/keys/"+name, "")
				expectStatus(t, other, http.StatusBadRequest, http.MethodPost, "transit/keys/"+name, "")
			} else if string(other.Post(t, "transit/decrypt/"+name, body).Plaintext) == name {
				opened++
			}
		}
		if opened != tenants-erased {
			t.Errorf("%d values of client %d are right, want %d", opened, i, tenants-erased)
		}
	}
}

func expectStatus(t *testing.T, agent vaulttest.Server, want int, method, path, body string) {
	t.Helper()
	req, err := http.NewRequest(method, agent.URL+"/v1/"+path, strings.NewReader(body))
	e2e.OrFatal(t, err)
	req.Header.Set("X-Vault-Token", agent.Token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Error(err)
		return
	}
	defer resp.Body.Close()
	if resp.StatusCode != want {
		t.Errorf("%s %s: got %d, want %d", method, path, resp.StatusCode, want)
	}
}

// keepUsing signs up a tenant. Until the test ends, its requests must succeed, and the agent be healthy.
func keepUsing(t *testing.T, agent vaulttest.Server, name string) {
	agent.Post(t, "transit/keys/"+name, "")
	const message = `{"plaintext":"bQ=="}`
	value := fmt.Sprintf(`{"ciphertext":%q}`, agent.Post(t, "transit/encrypt/"+name, message).Ciphertext)
	running, stop := context.WithCancel(context.Background())
	var group sync.WaitGroup
	rounds := 0
	group.Go(func() {
		for ; running.Err() == nil; time.Sleep(50 * time.Millisecond) {
			expectStatus(t, agent, http.StatusOK, http.MethodPost, "transit/encrypt/"+name, message)
			expectStatus(t, agent, http.StatusOK, http.MethodPost, "transit/decrypt/"+name, value)
			expectStatus(t, agent, http.StatusOK, http.MethodGet, "sys/health", "")
			rounds++
		}
	})
	t.Cleanup(func() {
		stop()
		group.Wait()
		t.Logf("%d rounds of an encryption, a decryption and a health check", rounds)
	})
}

// awaitServed returns a node's keysets once it serves at least count of them.
func awaitServed(t *testing.T, dir string, count int) []admin.KeysetInfo {
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		status, err := admin.Status(t.Context(), dir)
		if err == nil && len(admin.Names(status.Keysets, func(k admin.KeysetInfo) bool { return k.Serving })) >= count {
			return status.Keysets
		}
	}
	t.Fatalf("%s does not serve %d keysets", dir, count)
	return nil
}

// erase has every operator delete a list, and waits until the application sees that it is erased.
func erase(t *testing.T, cluster *devcluster.Cluster, names []string) {
	run := func(program string, args ...string) ([]byte, error) {
		cmd := exec.Command(filepath.Join(e2e.Bin, program), append(args, "--names", "-")...)
		cmd.Stdin = strings.NewReader(strings.Join(names, "\r\n"))
		return cmd.CombinedOutput()
	}
	for _, dir := range cluster.NodeDirs() {
		if out, err := run("tae-node", "keyset", "delete", "--after", "1s", "--unused-for", "0", "--dir", dir); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(250 * time.Millisecond) {
		out, err := run("tae-client", "keyset", "state", "--expect", "erased", "--config", cluster.ClientConfig())
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%v: %s", err, out)
		}
	}
}
