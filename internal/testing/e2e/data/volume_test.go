//go:build system

package data

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/nbdtest"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/workspace"
)

// A volumeHost runs programs in a directory, as a client of its own cluster.
type volumeHost struct {
	testing.TB
	cluster     *devcluster.Cluster
	dir, socket string
}

func newVolumeHost(t testing.TB) *volumeHost {
	dir := workspace.ShortDir(t)
	h := &volumeHost{TB: t, dir: dir, socket: filepath.Join(dir, "a disk+1&.sock")}
	var err error
	h.cluster, err = e2e.StartCluster(filepath.Join(dir, "c"), 3, 2)
	h.check(err)
	t.Cleanup(h.cluster.Stop)
	return h
}

func (h *volumeHost) check(err error) {
	if h.Helper(); err != nil {
		h.Fatal(err)
	}
}

func (h *volumeHost) command(program string, args ...string) *exec.Cmd {
	if program == "tae-client" {
		program = filepath.Join(e2e.Bin, program)
	}
	cmd := exec.Command(testtier.Program(h, program), args...)
	cmd.Dir, cmd.Env = h.dir, append(os.Environ(), "TAE_CONFIG="+h.cluster.ClientConfig())
	return cmd
}

func (h *volumeHost) run(program string, args ...string) string {
	h.Helper()
	out, err := h.command(program, args...).CombinedOutput()
	if err != nil {
		h.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
	return string(out)
}

func (h *volumeHost) start(cmd *exec.Cmd) {
	cmd.Stderr = h.Output()
	h.check(cmd.Start())
	h.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
}

func (h *volumeHost) serveCommand(flags ...string) *exec.Cmd {
	return h.command("tae-client", append([]string{"volume", "serve", "--quiet", "--socket", h.socket, "disk.vol"}, flags...)...)
}

// serve starts a server and returns its URI once it is ready.
func (h *volumeHost) serve(server *exec.Cmd) string {
	out, err := server.StdoutPipe()
	h.check(err)
	h.start(server)
	uri, err := bufio.NewReader(out).ReadString('\n')
	h.check(err)
	return strings.TrimSpace(uri)
}

func (h *volumeHost) stop(server *exec.Cmd) {
	h.check(server.Process.Signal(syscall.SIGTERM))
	h.check(server.Wait())
}

func TestVolumeServer(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc and sparse files")
	}
	t.Parallel()
	h := newVolumeHost(t)
	h.run("tae-client", "volume", "create", "--sparse", "--size", "8TiB", "disk.vol")
	for name, test := range map[string]func(*volumeHost){
		"kill -9":       (*volumeHost).testKill,
		"second server": (*volumeHost).testSecondServer,
		"full disk":     (*volumeHost).testFullDisk,
		"memory":        (*volumeHost).testMemory,
	} {
		t.Run(name, func(t *testing.T) { test(&volumeHost{t, h.cluster, h.dir, h.socket}) })
	}
}

// The server is started as its unit does it, at a time when the nodes are down.
func TestVolumeServerAwaitsQuorum(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the unit is for Linux")
	}
	t.Parallel()
	h := newVolumeHost(t)
	h.run("tae-client", "volume", "create", "--size", "1MiB", "disk.vol")
	if out, err := h.serveCommand("--wait", "--author", "guest").CombinedOutput(); err == nil || !bytes.Contains(out, []byte("unexpected client")) {
		t.Errorf("with another author: %v, %s", err, out)
	}
	for i := range 3 {
		h.cluster.StopNode(i + 1)
	}
	systemd, err := net.ListenPacket("unixgram", filepath.Join(h.dir, "notify"))
	h.check(err)
	defer systemd.Close()

	server := h.serveCommand("--wait", "--any-keyset", "--timeout", "1s", "--socket-group", fmt.Sprint(os.Getgid()))
	server.Env = append(server.Env, "NOTIFY_SOCKET="+systemd.LocalAddr().String())
	stderr, err := server.StderrPipe()
	h.check(err)
	h.check(server.Start())
	t.Cleanup(func() { _, _ = server.Process.Kill(), server.Wait() })
	log := bufio.NewReader(stderr)
	if line, err := log.ReadString('\n'); !strings.Contains(line, "waiting for a quorum") {
		t.Fatalf("got %q and %v, want the server to wait", line, err)
	}
	go func() { // ends the read below if the server ends
		_, _ = io.Copy(io.Discard, log)
		systemd.Close()
	}()
	h.check(h.cluster.StartNode(1))
	h.check(h.cluster.StartNode(2))
	message := make([]byte, 100)
	n, _, err := systemd.ReadFrom(message)
	if h.check(err); string(message[:n]) != "READY=1" {
		t.Errorf("systemd got %q", message[:n])
	}
	info, err := os.Stat(h.socket)
	if h.check(err); info.Mode().Perm() != 0o660 {
		t.Errorf("the socket has mode %v", info.Mode())
	}
	nbdtest.Dial(t, h.socket, true).Do(nbdtest.Request{Command: nbdtest.Flush})
}

// The first check of the key comes within a minute.
func TestVolumeServerReportsRefusedKey(t *testing.T) {
	t.Parallel()
	s := e2e.NewOrdersSite(t)
	s.Shell("shop", "tae-client volume create --size 1MiB disk.vol")
	s.Start("shop", "tae-client volume serve --socket disk.sock disk.vol 2>log")
	s.Await("shop", "test -S disk.sock")

	for _, node := range s.Members() {
		s.Shell(node, "tae-node keyset disable orders --dir node")
	}
	s.Await("shop", "grep 'keyset enable orders' log")
}

// Writes in flight at the kill share a sector with the flushed ones.
func (h *volumeHost) testKill() {
	const n, stride = 10_000, 1 << 20
	for round := range testtier.Pick(h, 3, 20) {
		server := h.serveCommand()
		h.serve(server)
		c := nbdtest.Dial(h, h.socket, true)
		for earlier := range round {
			if !bytes.Equal(c.Do(nbdtest.Request{Offset: uint64(earlier * stride), Data: make([]byte, n)}), e2e.VolumeData(earlier, n)) {
				h.Fatalf("the write of round %d is lost", earlier)
			}
		}
		c.Do(nbdtest.Request{Command: nbdtest.Write, Offset: uint64(round * stride), Data: e2e.VolumeData(round, n)})
		nbdtest.Dial(h, h.socket, false).Do(nbdtest.Request{Command: nbdtest.Flush})
		for i := range 20 {
			c.Send(nbdtest.Request{Command: nbdtest.Write, Offset: uint64(round*stride + n), Data: e2e.VolumeData(i, 10*n)})
		}
		h.check(server.Process.Kill())
		_ = server.Wait()
	}
}

func (h *volumeHost) testSecondServer() {
	server := h.serveCommand()
	h.serve(server)
	if out, err := h.serveCommand().CombinedOutput(); err == nil || !bytes.Contains(out, []byte("disk.vol: the volume is in use")) {
		h.Errorf("a second server: %v, %s", err, out)
	}
	if out, err := h.command("tae-client", "volume", "resize", "--size", "9TiB", "disk.vol").CombinedOutput(); err == nil || !bytes.Contains(out, []byte("the volume is in use")) {
		h.Errorf("a resize: %v, %s", err, out)
	}
	info, err := os.Stat(h.socket)
	if h.check(err); info.Mode().Perm() != 0o600 {
		h.Errorf("the socket has mode %v", info.Mode())
	}
	nbdtest.Dial(h, h.socket, true).Do(nbdtest.Request{Command: nbdtest.Flush})
	h.stop(server)
	if _, err := os.Stat(h.socket); err == nil {
		h.Error("the socket was left behind")
	}
}

// A limit on file offsets stands in for a full disk, which takes privileges to set up.
func (h *volumeHost) testFullDisk() {
	h.serve(h.command("sh", append([]string{"-c", `ulimit -f 65536 && exec "$@"`, "sh"}, h.serveCommand().Args...)...))
	c, data := nbdtest.Dial(h, h.socket, true), e2e.VolumeData(1, 5000)
	c.Do(nbdtest.Request{Command: nbdtest.Write, Data: data})
	c.Send(nbdtest.Request{Command: nbdtest.Write, Offset: 1 << 30, Data: data})
	c.Await(28)
	if !bytes.Equal(c.Do(nbdtest.Request{Data: make([]byte, len(data))}), data) {
		h.Error("earlier data is lost")
	}
}

// All workers of all connections hold a request of the largest size, each in another extent.
func (h *volumeHost) testMemory() {
	server := h.serveCommand()
	h.serve(server)
	data := make([]byte, 32<<20)
	written := data[:testtier.Pick(h, 1<<20, len(data))]
	for connection := range uint64(16) {
		c := nbdtest.Dial(h, h.socket, true)
		c.Do(nbdtest.Request{Command: nbdtest.Write, Data: written})
		for i := range uint64(8) {
			c.Send(nbdtest.Request{Offset: (8*connection + i) << 36, Data: data})
		}
		if connection == 15 {
			c.Await(0)
		}
	}
	peak := e2e.PeakMemory(server.Process.Pid) >> 10
	if h.Logf("peak memory: %d MiB", peak); peak == 0 || peak >= 128 {
		h.Fail()
	}
}
