package compat

import (
	"bytes"
	"fmt"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/uae"
	"github.com/tae/tae/uae/lattice"
	"github.com/tae/tae/uae/nested"
	"github.com/tae/tae/uae/recrypt"
)

const frozenObjects = 29

// decrypt requires an exit code for objects named KEYSET.PLAINTEXT.DESCRIPTION, and with
// code 0 the plaintext that the name gives.
func (f fixture) decrypt(code int, objects []string) {
	f.Helper()
	for _, object := range objects {
		name := strings.Split(path.Base(object), ".")
		var want []byte
		if code == 0 {
			want = f.read(name[1])
		}
		if got := f.run(code, "tae-client", "decrypt", "--keyset", name[0], "--aad", "frozen", object); !bytes.Equal(got, want) {
			f.Errorf("%s: %d bytes of output differ from the %d expected", object, len(got), len(want))
		}
	}
}

func (f fixture) verifyAudit() {
	f.Helper()
	f.run(0, "tae-node", "audit", "verify", "--cluster", "cluster/cluster.yaml", "--receipts", "receipts",
		"cluster/n1/audit", "cluster/n2/audit", "cluster/n3/audit")
}

func TestReleasedClusterOpens(t *testing.T) {
	eachRelease(t, func(f fixture) {
		f.verifyAudit()
		f.start()
		objects := f.glob("objects/*", frozenObjects)
		f.decrypt(0, objects)
		f.decrypt(13, f.glob("closed/*", len(keysets)))
		f.decrypt(13, f.glob("destroyed/*", len(keysets)))

		for _, object := range objects {
			f.run(0, "tae-client", "rotate", "apply", "tokens/"+url.PathEscape(object)+".token", object)
		}
		for _, keyset := range keysets {
			f.run(0, "tae-client", "rotate", "--keyset", keyset, "closed/"+keyset+".short.message")
			for _, n := range nodes {
				f.run(0, "tae-node", "keyset", "destroy", keyset, "--epoch", "3", "--now", "--ignore-stores", "--without-backup", "--yes", "--dir", "cluster/"+n)
			}
		}
		f.decrypt(0, objects)
		f.decrypt(0, f.glob("closed/*", len(keysets)))
		f.verifyAudit() // now with lines of both versions in one chain
	})
}

func TestReleasedBackupsRestore(t *testing.T) {
	eachRelease(t, func(f fixture) {
		if slices.Index(releases, f.release) > slices.Index(releases, v0170) {
			f.Skip("later releases write no share backups")
		}
		for _, n := range nodes {
			dir := "cluster/" + n
			f.check(os.Rename(f.path(dir), f.path(n)))
			f.check(os.Mkdir(f.path(dir), 0o700))
			for _, name := range []string{"/node.yaml", "/policy.yaml", "/passphrase"} {
				f.check(os.Rename(f.path(n+name), f.path(dir+name)))
			}
			f.run(0, "tae-node", "share", "restore", "backups/"+n, "--offline", "--backup-passphrase-file", "backups/passphrase", "--dir", dir)
		}
		f.startNodes()
		if out := f.run(0, "tae-node", "keyset", "list", "default", "--dir", "cluster/n1"); !bytes.Contains(out, []byte("disabled")) {
			f.Errorf("want the restored keyset disabled:\n%s", out)
		}
		for _, keyset := range keysets {
			for _, n := range nodes {
				f.run(0, "tae-node", "keyset", "enable", keyset, "--dir", "cluster/"+n)
			}
			f.serve(keyset, 4)
		}
		f.decrypt(0, f.glob("objects/*", frozenObjects))
		f.decrypt(13, f.glob("destroyed/*", len(keysets)))
	})
}

// The members would take a copy at another address for the node itself, and follow its orders.
func TestReleasedBackupDoesNotRunBesideItsOriginal(t *testing.T) {
	t.Parallel()
	f := v0170.unpack(t)
	running := f.start()

	cluster, err := config.LoadCluster(f.path("cluster/cluster.yaml"))
	f.check(err)
	ports, free, err := loopback.FreePorts(1)
	f.check(err)
	f.Cleanup(free)
	cluster.Members[0].Addrs = []string{fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", ports[0])}
	f.check(os.MkdirAll(f.path("drill/n1"), 0o700))
	f.check(cluster.Save(f.path("drill/cluster.yaml")))
	for _, name := range []string{"node.yaml", "policy.yaml", "passphrase"} {
		f.check(os.WriteFile(f.path("drill/n1/"+name), f.read("cluster/n1/"+name), 0o600))
	}
	wantRefusal := func(args ...string) {
		t.Helper()
		cmd := f.command("tae-node", args...)
		cmd.WaitDelay = time.Second
		stop := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() }) // a node that has started
		defer stop.Stop()
		if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != 4 || !bytes.Contains(out, []byte("copy of the node that is running")) {
			t.Fatalf("%q: got exit code %d, want a refusal:\n%s", args, cmd.ProcessState.ExitCode(), out)
		}
	}
	restore := []string{"share", "restore", "backups/n1", "--backup-passphrase-file", "backups/passphrase", "--dir", "drill/n1"}

	wantRefusal(restore...)
	f.glob("drill/n1/node.key", 0)

	f.run(0, "tae-node", append(restore, "--offline")...)
	wantRefusal("run", "--dir", "drill/n1")

	running.StopNode(1)
	f.run(0, "tae-node", restore...)
}

func TestReleasedUAECiphertextsOpen(t *testing.T) {
	eachRelease(t, func(f fixture) {
		scheme := func(s uae.Scheme, err error) uae.Scheme {
			f.check(err)
			return s
		}
		for name, s := range map[string]uae.Scheme{
			"uae/nested":  scheme(nested.New(4)),
			"uae/r50":     scheme(lattice.New(lattice.R50)),
			"uae/r60":     scheme(lattice.New(lattice.R60)),
			"uae/recrypt": recrypt.New(),
		} {
			stored := f.read(name + ".ciphertext")
			updated, err := s.ReEncrypt(nil, f.read(name+".token"), stored)
			f.check(err)
			for keyFile, ciphertext := range map[string][]byte{name + ".from": stored, name + ".to": updated} {
				key, err := uae.ParseKey(f.read(keyFile))
				f.check(err)
				if got, err := s.Decrypt(nil, key, ciphertext, []byte("frozen")); err != nil || !bytes.Equal(got, f.read("short")) {
					f.Errorf("%s: %q, %v", keyFile, got, err)
				}
			}
		}
	})
}
