//go:build system && integration

package compat

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// A shipment goes on from the release's position: it adds one object to the release's folder.
func TestIntegrationReleasedShipmentContinues(t *testing.T) {
	testtier.Program(t, "rclone")
	v090.onward(t, func(f fixture) {
		f = f.within("tenants")
		ship := f.command("tae-node", "audit", "ship", "cluster/n1/audit", "audit:n1")
		ship.Env = append(ship.Env, "RCLONE_CONFIG="+os.DevNull, "RCLONE_CONFIG_AUDIT_TYPE=alias", "RCLONE_CONFIG_AUDIT_REMOTE="+f.path("shipped"))
		if out, err := ship.CombinedOutput(); err != nil {
			f.Fatalf("%v\n%s", err, out)
		}
		f.glob("shipped/n1/[^.]*", 1)
		f.glob("shipped/n1/*/*.jsonl.gz", 3)
		f.run(0, "tae-node", "audit", "verify", "shipped")
	})
}

// The release's shipped-to tells the earlier destination from its bare mount point.
func TestIntegrationReleasedBackupDestinationIsKnown(t *testing.T) {
	testtier.Program(t, "rclone")
	v0100.onward(t, func(f fixture) {
		f = f.within("waits")
		const record = "cluster/backups/n1/shipped-to"
		f.check(os.WriteFile(f.path(record), bytes.ReplaceAll(f.read(record), []byte("@FIXTURE@"), []byte(f.dir)), 0o600))
		ship := func() ([]byte, error) {
			cmd := exec.Command("../../../configs/tae-backup-ship", f.path("cluster/backups/n1"), f.path("shipped"))
			cmd.Env = append(os.Environ(), "RCLONE_CONFIG="+os.DevNull)
			return cmd.CombinedOutput()
		}
		f.check(os.Rename(f.path("shipped"), f.path("unmounted")))
		f.check(os.Mkdir(f.path("shipped"), 0o700))
		if out, err := ship(); err == nil || !bytes.Contains(out, []byte("shipped-to")) {
			f.Fatalf("got %v and %s, want the bare mount point refused", err, out)
		}
		f.check(os.CopyFS(f.path("shipped"), os.DirFS(f.path("unmounted"))))
		if out, err := ship(); err != nil {
			f.Errorf("%v\n%s", err, out)
		}
	})
}

// A collector has emptied both destinations. Only the release's markers tell them from bare mount points.
func TestIntegrationReleasedMarkersAreKnown(t *testing.T) {
	testtier.Program(t, "rclone")
	v0110.onward(t, func(f fixture) {
		f.add("tenants")
		f.add("waits")
		const record = "waits/cluster/backups/n1/shipped-to"
		f.check(os.WriteFile(f.path(record), bytes.ReplaceAll(f.read(record), []byte("@FIXTURE@"), []byte(f.path("waits"))), 0o600))
		for destination, command := range map[string][]string{
			"waits/shipped":      {"../../../configs/tae-backup-ship", f.path("waits/cluster/backups/n1"), f.path("waits/shipped")},
			"tenants/shipped/n1": {filepath.Join(bin, "tae-node"), "audit", "ship", f.path("tenants/cluster/n1/audit"), "audit:n1"},
		} {
			ship := func() ([]byte, error) {
				cmd := exec.CommandContext(f.Context(), command[0], command[1:]...)
				cmd.Env = append(os.Environ(), "RCLONE_CONFIG="+os.DevNull, "RCLONE_CONFIG_AUDIT_TYPE=alias", "RCLONE_CONFIG_AUDIT_REMOTE="+f.path("tenants/shipped"))
				return cmd.CombinedOutput()
			}
			marker := f.glob(destination+"/.tae-*", 1)[0]
			content := f.read(marker)
			f.check(os.RemoveAll(f.path(destination)))
			f.check(os.Mkdir(f.path(destination), 0o700))
			if out, err := ship(); err == nil {
				f.Errorf("%s: got %s, want the bare mount point refused", destination, out)
			}
			f.check(os.WriteFile(f.path(marker), content, 0o600))
			if out, err := ship(); err != nil {
				f.Errorf("%s: %v\n%s", destination, err, out)
			}
			f.glob(destination+"/[^.]*", 1)
		}
	})
}
