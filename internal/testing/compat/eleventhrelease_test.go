package compat

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/retire"
)

func TestReleasedFilesOfFormat2Open(t *testing.T) {
	v0110.onward(t, func(f fixture) {
		f.start()
		f.serve("layers3", 3)
		objects := f.glob("format2/*", 17)
		for _, object := range objects {
			if got := f.run(0, "tae-client", "inspect", "--json", object); !bytes.Contains(bytes.ReplaceAll(got, []byte(" "), nil), []byte(`"file_format":2`)) {
				f.Errorf("%s: got %s, want format 2", object, got)
			}
		}
		f.decrypt(0, objects)
		for keyset, count := range map[string]int{"default": 11, "verified": 4, "layers3": 2} {
			f.run(0, "tae-client", append([]string{"rotate", "--keyset", keyset}, f.glob("format2/"+keyset+".*", count)...)...)
		}
		f.check(os.WriteFile(f.path("cluster/client.yaml"), append(f.read("cluster/client.yaml"), "file_format: 2\n"...), 0o600))
		f.decrypt(0, objects)
	})
}

var fourNodes = []string{"n1", "n2", "n3", "n4"}

// recommended returns a cluster that `setup` made, with its paths and ports fitted to this copy.
func (f fixture) recommended(dir string) fixture { return f.separate(dir, fourNodes) }

// separate is recommended for any cluster in which each node has a cluster file of its own.
func (f fixture) separate(dir string, names []string) fixture {
	f = f.within(dir)
	ports, free, err := loopback.FreePorts(len(names))
	f.check(err)
	f.Cleanup(free)
	for _, settings := range f.glob("cluster/n?/node.yaml", len(names)) {
		f.check(os.WriteFile(f.path(settings), bytes.ReplaceAll(f.read(settings), []byte("@FIXTURE@"), []byte(f.dir)), 0o600))
	}
	for _, file := range append(f.glob("cluster/n?/cluster.yaml", len(names)), "cluster/cluster.yaml") {
		cluster, err := config.LoadCluster(f.path(file))
		f.check(err)
		for i, port := range ports {
			cluster.Members[i].Addrs = []string{fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", port)}
		}
		f.check(cluster.Save(f.path(file)))
	}
	return f
}

// runNode runs one node until the test ends, and returns its first status.
func (f fixture) runNode(name string) *admin.NodeStatus {
	node := f.command("tae-node", "run", "--dir", "cluster/"+name)
	node.Stderr, node.Cancel = f.Output(), func() error { return node.Process.Signal(syscall.SIGTERM) }
	f.check(node.Start())
	f.Cleanup(func() { _ = node.Wait() })
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	for ; ; time.Sleep(10 * time.Millisecond) {
		status, err := admin.Status(ctx, f.path("cluster/"+name))
		if err == nil {
			return status
		} else if ctx.Err() != nil {
			f.Fatalf("%s: %v", name, err)
		}
	}
}

func TestReleasedSetupRepeats(t *testing.T) {
	v0110.onward(t, func(f fixture) {
		f = f.recommended("setup")
		code := strings.TrimSpace(string(f.read("code")))
		client := []string{"setup", "--name", "shop", "--keyset", "orders"}

		// A participant who has not confirmed yet gets the release's line and code.
		f.check(os.Mkdir(f.path("unconfirmed"), 0o700))
		f.check(os.WriteFile(f.path("unconfirmed/client.key"), f.read("cluster/client.key"), 0o600))
		exchange := f.command("tae-client", append(client, "--dir", "unconfirmed")...)
		exchange.Stdin = bytes.NewReader(f.read("lines"))
		out, _ := exchange.Output()
		if line, rest, _ := strings.Cut(string(out), "\n"); !bytes.HasSuffix(f.read("lines"), []byte("\n"+line+"\n")) || rest != "code: "+code+"\n" {
			f.Errorf("got %q, want the last of the frozen lines and the code %s", out, code)
		}

		// The others have no input, and so continue from setup.txt.
		for _, n := range fourNodes {
			f.runNode(n)
		}
		for _, n := range fourNodes {
			_ = f.command("tae-node", "keyset", "serve", "orders", "--dir", "cluster/"+n).Run() // as in serve
		}
		for _, n := range fourNodes {
			f.run(0, "tae-node", "setup", "--name", n, "--addr", strings.TrimSpace(string(f.read(n+".addr"))), "--backup-recipient", n+".recipient",
				"--dir", "cluster/"+n, "--passphrase-file", n+".passphrase", "--backup-dir", "backups/"+n, "--code", code, "--wait", "1m")
		}
		f.run(0, "tae-client", append(client, "--dir", "cluster", "--code", code, "--wait", "1m")...)
		f.run(0, "tae-node", "keyset", "close", "orders", "--epoch", "2", "--undo", "--dir", "cluster/n2")
		f.decrypt(0, []string{"orders.short.file"})
	})
}

// Each node runs alone, so that it can learn nothing from the others.
func TestReleasedCancellationsAndFollowedWaitsRemain(t *testing.T) {
	v0110.onward(t, func(f fixture) {
		f = f.recommended("setup")
		alone := func(node string, check func(f fixture, epoch func(string, uint16) admin.KeysetInfo)) {
			f.Run(node, func(t *testing.T) {
				f := fixture{t, f.dir, f.release}
				list := f.runNode(node).Keysets
				check(f, func(name string, epoch uint16) admin.KeysetInfo {
					at := slices.IndexFunc(list, func(k admin.KeysetInfo) bool { return k.Name == name && k.Epoch == epoch })
					if at < 0 {
						t.Fatalf("got %+v, want epoch %d of %s", list, epoch, name)
					}
					return list[at]
				})
			})
		}
		hasCancelled := func(f fixture, epoch func(string, uint16) admin.KeysetInfo) {
			if !epoch("kept", 1).DeletionCancelled {
				f.Error("the deletion is no longer cancelled")
			}
			if d := epoch("orders", 2).Destruction; d == nil || d.Reason != "cancelled or reopened by the operator" {
				f.Errorf("got the destruction %v, want it cancelled", d)
			}
		}
		// The restore comes first, since n1 rewrites its backup.
		f.run(0, "tae-node", "backup", "restore", "backups/n1", "--identity", "n1.key", "--node-key", "n1.pub", "--yes",
			"--dir", "cluster/restored", "--passphrase-file", "n1.passphrase", "--backup-dir", "backups/restored")
		f.check(os.WriteFile(f.path("cluster/restored/cluster.yaml"), f.read("cluster/n1/cluster.yaml"), 0o600))
		alone("restored", hasCancelled)
		alone("n1", hasCancelled)

		// In a copy, the wait of a deletion is held. Its length shows in the command that resumes it.
		requireWait := func(f fixture, d *admin.Destruction, length string) {
			if d == nil || d.State != admin.DestructionHeld || !strings.Contains(d.Command, "--after "+length) {
				f.Errorf("got %+v, want a held wait of %s", d, length)
			}
		}
		requireRestart := func(f fixture, d *admin.Destruction, length time.Duration) {
			if d == nil || d.State != admin.DestructionScheduled || d.WaitSeconds != length.Seconds() {
				f.Errorf("got %+v, want a restarted wait of %s", d, length)
			}
		}
		alone("n4", func(f fixture, epoch func(string, uint16) admin.KeysetInfo) {
			requireWait(f, epoch("followed", 1).Deletion, "7d")
			requireRestart(f, epoch("orders", 1).Destruction, 7*24*time.Hour)
		})

		// A held wait does not show who has stopped it, so look at what the node has written back.
		frozen := f.read("cluster/n2/" + retire.ScheduleFile)
		alone("n2", func(f fixture, epoch func(string, uint16) admin.KeysetInfo) {
			requireWait(f, epoch("kept", 1).Deletion, "30d")
			requireRestart(f, epoch("orders", 2).Destruction, 30*24*time.Hour)
		})
		f.check(os.Rename(f.path("n2.passphrase"), f.path("cluster/n2/passphrase")))
		schedules, err := f.sealer("cluster/n2").Records().Read(retire.ScheduleFile)
		f.check(err)
		if got := bytes.Count(schedules.Expose(), []byte(`"cancelled":true`)); got != 2 || bytes.Equal(frozen, f.read("cluster/n2/"+retire.ScheduleFile)) {
			f.Errorf("got %d waits that n1 has stopped, want 2 in a rewritten file", got)
		}
	})
}
