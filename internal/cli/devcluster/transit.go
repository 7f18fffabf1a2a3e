package devcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/secret"
)

const (
	// TokenVariable holds the token of a Transit. It is Vault's, which applications' tests set already.
	TokenVariable = "VAULT_DEV_ROOT_TOKEN_ID"
	// DefaultMount is the agent's, whose package tae-node must not link.
	DefaultMount = "transit"

	maxToken = 4096 // bytes
)

// TransitOptions configure a Transit. Addr and Token have no default.
type TransitOptions struct {
	Addr  string // HOST:PORT; port 0 takes a free one
	Token secret.Bytes
	// Mount and KeyType are the agent's flags, and the agent checks them.
	Mount, KeyType string
	// LikeVault follows Vault's development server where production would refuse; see likeVault.
	LikeVault bool
}

func (o TransitOptions) check() error {
	if host, port, err := net.SplitHostPort(o.Addr); err != nil || host == "" || port == "" {
		return fmt.Errorf("%w: --transit %q: give HOST:PORT, such as 127.0.0.1:8200, or 0.0.0.0:8200 in a container", ErrUsage, o.Addr)
	}
	token := string(o.Token.Expose())
	if token == "" {
		return fmt.Errorf("%w: --transit needs a token; set %s to the one that your tests send", ErrUsage, TokenVariable)
	}
	if len(token) > maxToken || token != strings.TrimSpace(token) {
		return fmt.Errorf("%w: no request could carry the token in %s; use at most %d bytes, without spaces or line breaks around them",
			ErrUsage, TokenVariable, maxToken)
	}
	return nil
}

// A Transit serves the transit API to an application's tests. It stands in for the operators of a
// development cluster, and passes every other request to an ordinary agent.
type Transit struct {
	o             TransitOptions
	clientProgram string
	listener      net.Listener
}

// ListenTransit opens the port for the cluster in dir. Call it before Start: an early request then waits
// for the cluster, and a refusal leaves dir unchanged. Errors about the options wrap ErrUsage.
func ListenTransit(dir string, o TransitOptions) (*Transit, error) {
	if err := cmp.Or(o.check(), checkMadeHere(dir)); err != nil {
		return nil, err
	}
	o.Mount = cmp.Or(strings.Trim(o.Mount, "/"), DefaultMount)

	program := findClient()
	if program == "" {
		return nil, errors.New("--transit needs tae-client, beside tae-node or on PATH; install the package tae-client, " +
			"or run `go install ./cmd/...` in tae's repository and add $(go env GOPATH)/bin to PATH")
	}
	listener, err := net.Listen("tcp", o.Addr)
	if err != nil {
		return nil, fmt.Errorf("--transit: %w; choose another address, or port 0 for a free port", err)
	}
	return &Transit{o: o, clientProgram: program, listener: listener}, nil
}

// checkMadeHere keeps a Transit away from a real cluster, whose keys its callers could use and delete.
func checkMadeHere(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, clusterFile)); err != nil {
		return nil // Start makes a new cluster, or reports the error
	}
	if _, err := os.Stat(filepath.Join(dir, madeFile)); err != nil {
		return fmt.Errorf("%w: --transit serves only a cluster that `tae-node dev` has made, and %s has no %s; use a new directory", ErrUsage, dir, madeFile)
	}
	return nil
}

// Close closes the port.
func (t *Transit) Close() { _ = t.listener.Close() }

// URL returns the address at which programs on this machine reach t.
func (t *Transit) URL() string {
	addr := t.listener.Addr().(*net.TCPAddr)
	if addr.IP.IsUnspecified() {
		return "http://127.0.0.1:" + strconv.Itoa(addr.Port)
	}
	return "http://" + addr.String()
}

// Serve starts an agent for c, which must have a Log, and calls ready once that responds. It then serves
// until ctx ends, and returns nil. It returns an error if the agent exits. The agent never outlives the call.
func (t *Transit) Serve(ctx context.Context, c *Cluster, ready func()) error {
	cli.Warnf(c.o.Log, "--transit is only for tests: this machine has all shares, requests are not encrypted, "+
		"and whoever has the token can use and delete keys")
	agent, err := c.startAgent(t.clientProgram, t.o)
	if err != nil {
		return err
	}
	defer agent.stop()

	handler, err := t.awaitHandler(ctx, c, agent)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}

	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	defer server.Close()
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(t.listener) }()
	ready()

	select {
	case <-ctx.Done():
		return nil
	case <-agent.done:
		return agent.exitError()
	case err := <-failed:
		return err
	}
}

// awaitHandler waits for the agent first, since that checks the mount of which the routes are made.
func (t *Transit) awaitHandler(ctx context.Context, c *Cluster, agent *agentProcess) (*transitHandler, error) {
	if err := agent.await(ctx); err != nil {
		return nil, err
	}
	handler := newTransitHandler(c, agent.transport, t.o)
	if !t.o.LikeVault {
		return handler, nil
	}
	return handler, handler.followVault(ctx)
}
