//go:build unix

package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/tae/tae/internal/base/osutil"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/workspace"
	"github.com/tae/tae/taetest"
)

// hold opens a socket as systemd does, until the test ends.
func hold(t *testing.T, network, addr string) net.Listener {
	t.Helper()
	l, err := net.Listen(network, addr)
	must.Succeed(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

func holdUnix(t *testing.T, mode fs.FileMode) (l net.Listener, path string) {
	t.Helper()
	path = filepath.Join(workspace.ShortDir(t), "s")
	l = hold(t, "unix", path)
	must.Succeed(t, os.Chmod(path, mode))
	must.Succeed(t, os.Chown(path, -1, os.Getegid()))
	return l, path
}

// pass returns what a process finds to which systemd passes the held sockets.
func pass(t *testing.T, held ...net.Listener) *Sockets {
	t.Helper()
	s := new(Sockets)
	for _, l := range held {
		file, err := l.(interface{ File() (*os.File, error) }).File()
		must.Succeed(t, err)
		passed, err := net.FileListener(file)
		must.Succeed(t, errors.Join(err, file.Close()))
		t.Cleanup(func() { passed.Close() })
		s.passed = append(s.passed, passed)
	}
	return s
}

func TestCheckPrivate(t *testing.T) {
	const self, stranger, group, otherGroup = 1000, 1001, 50, 51
	for _, c := range []struct {
		mode             fs.FileMode
		uid, gid, shared int
		want             string // in the error
	}{
		{0o600, self, otherGroup, noGroup, ""},
		{0o600, 0, 0, noGroup, ""},
		{0o660, self, group, group, ""},
		{0o660, 0, group, group, ""},
		{0o666, self, group, noGroup, "other users"},
		{0o666, self, group, group, "other users"},
		{0o602, self, group, group, "other users"},
		{0o660, self, group, noGroup, "a group"},
		{0o620, self, 0, noGroup, "a group"},
		{0o660, self, otherGroup, group, "a group"},
		{0o600, stranger, group, noGroup, "another user"},
		{0o660, stranger, group, group, "another user"},
	} {
		err := checkPrivate(c.mode, osutil.Owner{UID: c.uid, GID: c.gid}, osutil.Owner{UID: self, GID: c.shared})
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestPassedUnixSocket(t *testing.T) {
	own, other := strconv.Itoa(os.Getegid()), strconv.Itoa(os.Getegid()+1)
	for _, c := range []struct {
		mode     fs.FileMode
		group    string
		refused  bool
		warnings int
	}{
		{mode: 0o600},
		{mode: 0o660, group: own},
		{mode: 0o600, group: own, warnings: 1},
		{mode: 0o666, refused: true},
		{mode: 0o660, refused: true},
		{mode: 0o660, group: other, refused: true},
		{mode: 0o660, group: "no such group", refused: true},
	} {
		held, path := holdUnix(t, c.mode)
		link := filepath.Join(workspace.ShortDir(t), "run")
		must.Succeed(t, os.Symlink(filepath.Dir(path), link))
		s := pass(t, held)

		l, err := s.Unix(filepath.Join(link, "s"), c.group)
		warnings := s.Finish()
		if (err != nil) != c.refused {
			t.Fatalf("%+v: got %v", c, err)
		}
		if !c.refused {
			if !l.Passed || len(warnings) != c.warnings {
				t.Errorf("%+v: got Passed = %v and the warnings %q", c, l.Passed, warnings)
			}
			must.Succeed(t, l.Close())
		}
		if _, err := os.Stat(path); err != nil {
			t.Errorf("%+v: the socket was removed: %v", c, err)
		}
	}
}

func TestPassedAbstractSocketIsRefused(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has abstract sockets")
	}
	name := fmt.Sprint("@tae-test-", os.Getpid())
	t.Chdir(t.TempDir())
	must.Succeed(t, os.WriteFile(name, nil, 0o600)) // whose mode protects nothing

	_, err := pass(t, hold(t, "unix", name)).Unix(name, "")
	if err == nil || !strings.Contains(err.Error(), "abstract") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func portOf(l net.Listener) string { return strconv.Itoa(l.Addr().(*net.TCPAddr).Port) }

func TestPassedPort(t *testing.T) {
	held := hold(t, "tcp", "127.0.0.1:0")
	for _, host := range []string{"127.0.0.1", "localhost"} {
		s := pass(t, held)
		got, err := s.Loopback(host + ":" + portOf(held))
		if err != nil || len(got) != 1 || !got[0].Passed || len(s.Finish()) != 0 {
			t.Errorf("%s: got %+v and %v, want the passed port without a warning", host, got, err)
		}
	}

	open := hold(t, "tcp4", "0.0.0.0:0")
	for _, host := range []string{"127.0.0.1", "localhost", "0.0.0.0", ""} {
		got, err := pass(t, open).Loopback(host + ":" + portOf(open))
		if !errors.Is(err, config.ErrConfig) || !strings.Contains(err.Error(), "loopback") {
			t.Errorf("%q: got %+v and %v, want a refusal of a port on all addresses", host, got, err)
		}
	}
}

func TestSocketsThatMatchNoFlag(t *testing.T) {
	heldUnix, path := holdUnix(t, 0o666)
	heldPort := hold(t, "tcp", "127.0.0.1:0")
	s := pass(t, heldUnix, heldPort)

	own, err := s.Unix(path+"2", "")
	must.Succeed(t, err)
	defer own.Close()
	ports, err := s.Loopback("127.0.0.1:0")
	must.Succeed(t, err)
	defer ports[0].Close()
	if own.Passed || ports[0].Passed {
		t.Error("the agent serves a socket with another address")
	}
	if got := s.Finish(); len(got) != 2 || !strings.Contains(got[0], path) || !strings.Contains(got[1], heldPort.Addr().String()) {
		t.Errorf("got the warnings %q, want one for each socket", got)
	}
}

// An agent on a passed port stops while one connection is idle, and another has not yet sent a request.
func TestStopHandsOverAPassedSocket(t *testing.T) {
	held, token := hold(t, "tcp", "127.0.0.1:0"), secret.New([]byte(testToken))
	cluster := taetest.NewCluster(t, 3, 2, taetest.WithoutKeyset())
	serve := func() (l *watchedListener, stop func(), wait func()) {
		ports, err := pass(t, held).Loopback(held.Addr().String())
		must.Succeed(t, err)
		l = &watchedListener{Listener: ports[0].Listener, accepted: make(chan struct{}, 10), closed: make(chan struct{})}
		a := newAgent(t, cluster, Config{})
		ctx, stop := context.WithCancel(t.Context())
		var served sync.WaitGroup
		served.Go(func() {
			if err := a.Serve(ctx, Listener{Listener: l, Token: &token, Passed: true}); err != nil {
				t.Error(err)
			}
		})
		t.Cleanup(served.Wait)
		return l, stop, served.Wait
	}
	respond := func(v visitor, request string) *http.Response {
		t.Helper()
		_, err := io.WriteString(v, request)
		must.Succeed(t, err)
		response, err := http.ReadResponse(v.responses, nil)
		must.Succeed(t, err)
		_, err = io.Copy(io.Discard, response.Body)
		must.Succeed(t, err)
		return response
	}
	anonymous := strings.Replace(withToken, testToken, "", 1)

	l, stop, wait := serve()
	fresh, silent, kept := visit(t, held.Addr()), visit(t, held.Addr()), visit(t, held.Addr())
	for range 3 {
		<-l.accepted
	}
	respond(silent, withToken)
	respond(kept, withToken)
	stop()
	<-l.closed

	late := visit(t, held.Addr())
	if response := respond(kept, withToken); response.StatusCode == http.StatusForbidden || !response.Close {
		t.Errorf("got %+v, want a response that closes the connection", response)
	}
	if response := respond(fresh, anonymous); response.StatusCode != http.StatusForbidden || !response.Close {
		t.Errorf("got %+v without the token, want a refusal that closes the connection", response)
	}
	wait()
	if !silent.closedByServer() {
		t.Error("an idle connection is still open")
	}

	serve()
	if response := respond(late, withToken); response.Close {
		t.Errorf("got %+v, want a response of the next agent", response)
	}
}
