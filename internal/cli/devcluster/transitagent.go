package devcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/tae/tae/internal/base/osutil"
	"github.com/tae/tae/internal/cli/exit"
)

const (
	// agentSocket is in the first node's directory, which is private and which Git ignores.
	agentSocket = "agent.sock"
	// agentHost only fills the URL of a request to that socket.
	agentHost = "agent"
)

// An agentProcess is the `tae-client agent` behind a Transit.
type agentProcess struct {
	cmd       *exec.Cmd
	stdin     io.Closer // the agent stops when it closes, even when this process was killed
	done      chan struct{}
	transport *http.Transport
}

func (c *Cluster) startAgent(program string, o TransitOptions) (*agentProcess, error) {
	cmd := exec.Command(program, "agent", "--config", c.ClientConfig(), "--socket", agentSocket, "--mount="+o.Mount, "--quiet", "--exit-with-stdin")
	if o.KeyType != "" {
		cmd.Args = append(cmd.Args, "--key-type="+o.KeyType)
	}
	cmd.Dir = c.dir(1)
	cmd.Env = []string{} // a variable could name the key and the nodes of a real cluster
	cmd.Stderr = c.o.Log
	cmd.SysProcAttr = ownGroup()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	a := &agentProcess{cmd: cmd, stdin: stdin, done: make(chan struct{})}
	a.transport = &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return osutil.DialUnix(ctx, filepath.Join(cmd.Dir, agentSocket))
		},
		MaxIdleConnsPerHost: 64,
		IdleConnTimeout:     time.Minute, // less than the agent's
	}
	go func() {
		defer close(a.done)
		_ = cmd.Wait() // see exitError
	}()
	return a, nil
}

// await waits for a response, since the agent opens its socket before it has checked its settings.
func (a *agentProcess) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	for {
		_, err := askAgent(ctx, a.transport, "sys/init", nil)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the agent failed to start: %w", err)
		case <-a.done:
			return a.exitError()
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// exitError may be called once done is closed. The agent has logged its own reason by then.
func (a *agentProcess) exitError() error {
	if a.cmd.ProcessState.ExitCode() == exit.Usage {
		return fmt.Errorf("%w: the agent refused its flags; check --mount and --key-type, and that %s has the version of tae-node", ErrUsage, a.cmd.Path)
	}
	return fmt.Errorf("the agent exited (%v); run this command again to restart it", a.cmd.ProcessState)
}

func (a *agentProcess) stop() {
	a.transport.CloseIdleConnections() // the agent would wait for those that have sent nothing
	_ = a.stdin.Close()
	select {
	case <-a.done:
	case <-time.After(stopLimit):
		_ = a.cmd.Process.Kill()
		<-a.done
	}
}

// A response is a status with a body of JSON, or with none.
type response struct {
	status int
	body   []byte
	header http.Header // the agent's, if it has responded to the caller's own request
}

func encoded(status int, value any) response {
	body, _ := json.Marshal(value) // callers pass strings, and JSON that they have parsed
	return response{status: status, body: append(body, '\n')}
}

func (r response) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	maps.Copy(w.Header(), r.header)
	w.Header().Del("Content-Length") // the body may have changed
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(r.status)
	_, _ = w.Write(r.body)
}

// askAgent sends a GET for a path under /v1/. header may be nil.
func askAgent(ctx context.Context, agent http.RoundTripper, path string, header http.Header) (response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+agentHost+"/v1/"+path, nil)
	if err != nil {
		return response{}, err
	}
	if header != nil {
		request.Header = header
	}

	result, err := exchange(agent, request)
	result.header = nil
	return result, err
}

// forwardToAgent sends a caller's request to another path under /v1/.
func forwardToAgent(r *http.Request, agent http.RoundTripper, path string) (response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return response{}, err
	}
	request, err := http.NewRequestWithContext(r.Context(), r.Method, "http://"+agentHost+"/v1/"+path, bytes.NewReader(body))
	if err != nil {
		return response{}, err
	}
	request.Header = r.Header
	return exchange(agent, request)
}

func exchange(agent http.RoundTripper, request *http.Request) (response, error) {
	received, err := agent.RoundTrip(request)
	if err != nil {
		return response{}, err
	}
	defer received.Body.Close()
	body, err := io.ReadAll(received.Body)
	return response{received.StatusCode, body, received.Header}, err
}
