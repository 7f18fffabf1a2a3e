//go:build system

package agent

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/base/osutil"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/vaulttest"
	"github.com/tae/tae/internal/testing/workspace"
)

const (
	devToken     = "token-of-the-tests"
	anyPlaintext = `{"plaintext":"bQ=="}`
)

// A devServer is a `tae-node dev --recommended --transit`.
type devServer struct {
	vaulttest.Server
	t       testing.TB
	dir     string
	cmd     *exec.Cmd
	printed *bufio.Scanner
	logFile string
}

// launchDevServer does not wait until the server is ready.
func launchDevServer(t testing.TB, dir, addr string, flags ...string) *devServer {
	t.Helper()
	s := &devServer{Server: vaulttest.Server{URL: "http://" + addr, Token: devToken}, t: t, dir: dir, logFile: filepath.Join(t.TempDir(), "log")}
	log, err := os.Create(s.logFile)
	e2e.OrFatal(t, err)
	defer log.Close()

	s.cmd = exec.Command(filepath.Join(e2e.Bin, "tae-node"), append([]string{"dev", "--recommended", "--dir", dir, "--transit", addr}, flags...)...)
	// A developer's shell may name a real cluster. An agent that saw these variables would fail to start.
	other := filepath.Join(dir, "of-another-cluster")
	s.cmd.Env = append(os.Environ(), devcluster.TokenVariable+"="+devToken, "TAE_CONFIG="+other, "TAE_CLIENT_CLUSTER="+other, "TAE_CLIENT_KEY_FILE="+other)
	s.cmd.Stderr = log
	printed, err := s.cmd.StdoutPipe()
	e2e.OrFatal(t, err)
	s.printed = bufio.NewScanner(printed)
	e2e.OrFatal(t, s.cmd.Start())
	t.Cleanup(func() { _ = s.stop(syscall.SIGTERM) })
	return s
}

func startDevServer(t testing.TB, dir string, flags ...string) *devServer {
	t.Helper()
	s := launchDevServer(t, dir, "127.0.0.1:0", flags...)
	for s.printed.Scan() {
		if s.printed.Text() == "ready" {
			return s
		}
		s.URL = s.printed.Text()
	}
	t.Fatalf("the server did not start:\n%s", s.log())
	return nil
}

func (s *devServer) stop(signal os.Signal) error {
	_ = s.cmd.Process.Signal(signal)
	return s.cmd.Wait()
}

func (s *devServer) log() string {
	text, err := os.ReadFile(s.logFile)
	e2e.OrFatal(s.t, err)
	return string(text)
}

func (s *devServer) nodeDirs() (dirs []string) {
	for _, name := range []string{"n1", "n2", "n3", "n4"} {
		dirs = append(dirs, filepath.Join(s.dir, name))
	}
	return dirs
}

// expect sends a request such as "POST transit/keys/a", and requires a status and a part of the response.
func (s *devServer) expect(request, body string, status int, part string) {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	if got, response := s.Do(s.t, method, path, body, nil); got != status || !strings.Contains(string(response), part) {
		s.t.Fatalf("%s: got %d %.700s, want %d with %q", request, got, response, status, part)
	}
}

// encrypt returns the body of a request to decrypt a new value.
func (s *devServer) encrypt(key string) string {
	s.t.Helper()
	return fmt.Sprintf(`{"ciphertext":%q}`, s.Post(s.t, "transit/encrypt/"+key, anyPlaintext).Ciphertext)
}

// expectEpochs requires the states of a keyset's epochs at every node, without waiting.
func (s *devServer) expectEpochs(keyset, want string) {
	s.t.Helper()
	for _, dir := range s.nodeDirs() {
		status, err := admin.Status(s.t.Context(), dir)
		e2e.OrFatal(s.t, err)
		var states []string
		for _, k := range status.Keysets {
			if k.Name == keyset {
				states = append(states, k.Kind.String())
			}
		}
		if got := strings.Join(states, " "); got != want {
			s.t.Fatalf("%s: got the epochs %q of %s, want %q", filepath.Base(dir), got, keyset, want)
		}
	}
}

func awaitClosed(t *testing.T, socket string) {
	t.Helper()
	(&e2e.Site{T: t}).Await("the end of "+socket, func() bool {
		conn, err := osutil.DialUnix(t.Context(), socket)
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
}

func TestDevTransitLifeOfKey(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), strings.Repeat("long ", 20)+"path")
	s := startDevServer(t, dir)
	s.expect("POST sys/mounts/transit", `{"type":"transit"}`, 204, "")
	s.expect("POST transit/encrypt/a", anyPlaintext, 400, "encryption key not found")
	if log := s.log(); !strings.Contains(log, "/v1/transit/encrypt/a: the key was not found") || !strings.Contains(log, "create it first") {
		t.Errorf("the log lacks the remedy for a missing key:\n%s", log)
	}
	s.expectEpochs("a", "")
	s.expect("POST transit/keys/a", "", 200, `"latest_version":1`)
	s.expectEpochs("a", "active")
	first := s.encrypt("a")

	s.expect("PUT transit/keys/a/rotate", "null", 200, `"latest_version":2`)
	s.expectEpochs("a", "retired active")
	s.expect("POST transit/encrypt/a", anyPlaintext, 200, "vault:v2:")
	s.expect("POST transit/keys/a", "{}", 200, `"latest_version":2`)
	s.expect("POST transit/keys/a/config", `{"min_decryption_version":2}`, 200, `"min_decryption_version":2`)
	s.expectEpochs("a", "closed active")
	s.expect("POST transit/decrypt/a", first, 400, "")

	e2e.OrFatal(t, s.stop(syscall.SIGTERM))
	if log := s.log(); strings.Count(log, "in production, this needs the operators") != 3 || strings.Contains(log, devToken) {
		t.Errorf("want three changes in the log, and no token:\n%s", log)
	}
	s = startDevServer(t, dir, "--quiet")
	s.expect("POST transit/keys/a/config", `{"min_decryption_version":"1"}`, 200, `"min_decryption_version":1`)
	s.expect("POST transit/decrypt/a", first, 200, "bQ==")

	s.expect("POST transit/keys/a/config", `{"deletion_allowed":true}`, 200, "")
	s.expect("DELETE transit/keys/a", "", 204, "")
	s.expect("GET transit/keys/a", "", 404, "")
	s.expect("POST transit/decrypt/a", first, 400, "")
	s.expect("POST transit/keys/a", "", 400, "a new name")
	s.expect("DELETE transit/keys/a", "", 400, "key not found")
	if !strings.Contains(s.log(), "warning: --transit is only for tests") {
		t.Errorf("a restart with --quiet does not warn:\n%s", s.log())
	}
}

func TestDevTransitRefusalsChangeNothing(t *testing.T) {
	t.Parallel()
	s := startDevServer(t, t.TempDir())
	for _, c := range []struct {
		field, value string
		status       int
	}{
		{"X-Vault-Token", "", 403},
		{"X-Vault-Token", "root", 403},
		{"Origin", "null", 403},
		{"Sec-Fetch-Site", "same-origin", 403},
		{"X-Vault-Namespace", "team", 400},
		{"X-Vault-Wrap-TTL", "60", 400},
	} {
		for _, path := range []string{"keys/a", "keys/default/rotate", "encrypt/default"} {
			if got, response := s.Do(t, "POST", "transit/"+path, anyPlaintext, map[string]string{c.field: c.value}); got != c.status {
				t.Errorf("%s with %+v: got %d %s", path, c, got, response)
			}
		}
	}

	s.expect("POST transit/keys/a", `{"exportable":true}`, 400, "use datakey")
	s.expect("POST transit/keys/Orders", "", 400, "choose another name")
	s.expect("POST transit/keys/a%2F..%2Fdefault/rotate", "", 400, "choose another name")
	s.expect("POST transit/keys/a/rotate", "", 400, "key not found")
	s.expect("POST transit/keys/a/config", `{"deletion_allowed":true}`, 400, "key not found")
	s.expect("POST transit/keys/default/config", `{"min_decryption_version":2}`, 400, "rotate the key first")
	s.expect("DELETE transit/keys/default", "", 400, "a new name")
	s.expect("POST sys/mounts/transit", `{"type":"kv"}`, 400, "use Vault beside it")
	s.expect("POST transit/encrypt/default", strings.Repeat(" ", 9<<20), 413, "too large")
	s.expectEpochs("a", "")
	s.expectEpochs("default", "active")

	s.expect("POST transit/keys/b", "", 200, "")
	value := s.encrypt("b")
	last := s.nodeDirs()[3]
	e2e.OrFatal(t, syscall.Kill(e2e.NodePID(t, last), syscall.SIGKILL))
	awaitClosed(t, filepath.Join(last, admin.SocketFile))
	s.expect("DELETE transit/keys/b", "", 503, "n4 does not respond")
	s.expect("POST transit/decrypt/b", value, 200, "bQ==")
}

// By themselves, nodes accept only 32 new keysets in an hour, and no epoch that begins an era.
func TestDevTransitBeyondAutoAccept(t *testing.T) {
	t.Parallel()
	s := startDevServer(t, t.TempDir())
	for i := range 34 {
		s.expect(fmt.Sprint("POST transit/keys/test-", i), "", 200, `"latest_version":1,`)
	}

	status, err := admin.Status(t.Context(), s.nodeDirs()[0])
	e2e.OrFatal(t, err)
	k := status.Keysets[0]
	if k.Name != "default" || k.LastEpoch == 0 {
		t.Fatalf("got %+v, want the keyset default with the end of its era", k)
	}
	for version := uint16(2); version <= k.LastEpoch+1; version++ {
		s.expect("POST transit/keys/default/rotate", "", 200, fmt.Sprintf(`"latest_version":%d,`, version))
	}
}

func TestDevTransitEarlyRequestAndAgentFlags(t *testing.T) {
	t.Parallel()
	addr, dir := vaulttest.FreeAddress(t), t.TempDir()
	s := launchDevServer(t, dir, addr, "--mount", "/team/transit/", "--key-type", "aes256-gcm96")
	(&e2e.Site{T: t}).Await("the first file", func() bool {
		files, _ := os.ReadDir(dir)
		return len(files) > 0
	})
	s.expect("POST team/transit/keys/a", "", 200, `"type":"aes256-gcm96"`)
	s.expect("POST team%2Ftransit/keys/a/rotate", "", 200, `"latest_version":2`)
	s.expect("POST team%2Ftransit/encrypt/a", anyPlaintext, 200, "vault:v2:")
	s.expect("POST sys/mounts/team/transit/", `{"type":"transit"}`, 204, "")
	s.expect("POST sys/mounts/transit", `{"type":"transit"}`, 404, "--mount")
}

func TestDevTransitEndsAfterSIGKILL(t *testing.T) {
	t.Parallel()
	s := startDevServer(t, workspace.ShortDir(t))
	agentSocket := filepath.Join(s.nodeDirs()[0], "agent.sock")
	conn, err := net.Dial("unix", agentSocket)
	e2e.OrFatal(t, err)
	conn.Close()

	_ = s.stop(syscall.SIGKILL)
	awaitClosed(t, agentSocket)
	for _, dir := range s.nodeDirs() {
		awaitClosed(t, filepath.Join(dir, admin.SocketFile))
	}
}

// The agent behind the server, like any other with that client, can change no key.
func TestDevTransitLeavesAgentAsItIs(t *testing.T) {
	t.Parallel()
	s := startDevServer(t, t.TempDir())
	agent := new(agentProcess)
	agent.http.Transport = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return osutil.DialUnix(ctx, filepath.Join(s.nodeDirs()[0], "agent.sock"))
	}}
	for _, path := range []string{"keys/a", "keys/default/rotate", "keys/default/config"} {
		if status, _ := agent.post(t, path, `{"deletion_allowed":true}`); status != http.StatusMethodNotAllowed {
			t.Errorf("%s: got status %d, want 405", path, status)
		}
	}
}
