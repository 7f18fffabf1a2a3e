//go:build system && linux

package commands

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/setup"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/workspace"
)

// unprivileged is a user without rights, for tests that root runs: root's own processes look
// the same to others whether they can be dumped or not.
const unprivileged = 65534

// A node and an agent leave no core dump, and no other process of their user may look into
// them: the kernel shows their files in /proc as root's. The control is a program that does
// nothing about it.
func TestNoCoreDumps(t *testing.T) {
	dir, programs := world(t)
	sealed := filepath.Join(dir, "n1")
	pass := filepath.Join(sealed, "passphrase")
	if err := os.MkdirAll(sealed, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(pass, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	member, err := setup.Init(sealed, "n1", config.Passphrase{File: "passphrase"}, store.DefaultSealCost)
	if err != nil {
		t.Fatal(err)
	}
	pub, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	cluster := &config.Cluster{Version: 1, Name: "a", Members: []config.Member{{Index: 1, Name: "n1", Key: member, Addrs: []string{"/ip4/127.0.0.1/tcp/0"}}},
		Clients: map[string]config.PublicKey{"app": config.PublicKey(pub)}}
	for _, file := range []string{sealed, dir} {
		if err := cluster.Save(filepath.Join(file, "cluster.yaml")); err != nil {
			t.Fatal(err)
		}
	}
	if err := config.SaveClientKey(filepath.Join(dir, "key"), key); err != nil {
		t.Fatal(err)
	}
	cfg := &config.Client{Version: 1, Cluster: "cluster.yaml", KeyFile: "key"}
	if err := cfg.Save(filepath.Join(dir, "client.yaml")); err != nil {
		t.Fatal(err)
	}
	give(t, dir)

	socket := filepath.Join(dir, "agent.sock")
	serving := func() bool {
		return exec.Command(filepath.Join(programs, "tae-node"), "status", "--dir", sealed).Run() == nil
	}
	listening := func() bool { _, err := os.Stat(socket); return err == nil }
	for _, c := range []struct {
		name  string
		args  []string
		ready func() bool
	}{
		{"node", []string{filepath.Join(programs, "tae-node"), "run", "--dir", sealed}, serving},
		{"agent", []string{filepath.Join(programs, "tae-client"), "agent", "--config", filepath.Join(dir, "client.yaml"), "--socket", socket}, listening},
	} {
		pid := background(t, c.args, c.ready)
		if got := coreLimit(t, pid); got != "0 0" {
			t.Errorf("%s: the limit of core dumps is %s", c.name, got)
		}
		if owner := ownerOf(t, fmt.Sprintf("/proc/%d/environ", pid)); owner != 0 {
			t.Errorf("%s: user %d owns its files in /proc", c.name, owner)
		}
	}
	started := time.Now()
	pid := background(t, []string{"sleep", "600"}, func() bool { return time.Since(started) > 100*time.Millisecond })
	if owner := ownerOf(t, fmt.Sprintf("/proc/%d/environ", pid)); owner == 0 {
		t.Error("the control can not be dumped either: the test shows nothing")
	}
	if got := coreLimit(t, pid); got == "0 0" {
		t.Log("dumps are limited to 0 for all processes here")
	}
}

// world makes a directory that the unprivileged user can use, and one with programs that it
// can start.
func world(t *testing.T) (dir, programs string) {
	if os.Getuid() != 0 {
		return workspace.ShortDir(t), e2e.Bin
	}
	top, err := os.MkdirTemp("", "tae-dump-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(top) })
	dir, programs = filepath.Join(top, "data"), filepath.Join(top, "bin")
	for _, d := range []string{dir, programs} {
		if err := os.Mkdir(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(top, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, p := range []string{"tae-node", "tae-client"} {
		b, err := os.ReadFile(filepath.Join(e2e.Bin, p))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(programs, p), b, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir, programs
}

// give makes everything in dir the unprivileged user's.
func give(t *testing.T, dir string) {
	if os.Getuid() != 0 {
		return
	}
	err := filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, unprivileged, unprivileged)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// background starts a process as a user who is not root, waits until it is ready, and ends
// it with the test.
func background(t *testing.T, args []string, ready func() bool) (pid int) {
	t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.Dir = &out, &out, "/"
	if os.Getuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: unprivileged, Gid: unprivileged}}
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-ended
	})
	for !ready() {
		select {
		case err := <-ended:
			ended <- err
			t.Fatalf("%v: %v\n%s", args, err, out.String())
		case <-t.Context().Done():
			t.Fatal("interrupted")
		case <-time.After(20 * time.Millisecond):
		}
	}
	return cmd.Process.Pid
}

func coreLimit(t *testing.T, pid int) string {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(`(?m)^Max core file size +(\S+) +(\S+)`).FindSubmatch(b)
	if m == nil {
		t.Fatalf("no limit of core dumps in\n%s", b)
	}
	return strings.Join([]string{string(m[1]), string(m[2])}, " ")
}

func ownerOf(t *testing.T, file string) uint32 {
	t.Helper()
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	return info.Sys().(*syscall.Stat_t).Uid
}
