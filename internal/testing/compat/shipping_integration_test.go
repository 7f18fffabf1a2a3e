//go:build integration

package compat

import (
	"os"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// A shipment goes on from the release's position: it adds one object to the release's folder.
func TestIntegrationReleasedShipmentContinues(t *testing.T) {
	testtier.Program(t, "rclone")
	v090.onward(t, func(f fixture) {
		f = fixture{f.T, f.path("tenants")}
		ship := f.command("tae-node", "audit", "ship", "cluster/n1/audit", "audit:n1")
		ship.Env = append(ship.Env, "RCLONE_CONFIG="+os.DevNull, "RCLONE_CONFIG_AUDIT_TYPE=alias", "RCLONE_CONFIG_AUDIT_REMOTE="+f.path("shipped"))
		if out, err := ship.CombinedOutput(); err != nil {
			f.Fatalf("%v\n%s", err, out)
		}
		f.glob("shipped/n1/*", 1)
		f.glob("shipped/n1/*/*.jsonl.gz", 3)
		f.run(0, "tae-node", "audit", "verify", "shipped")
	})
}
