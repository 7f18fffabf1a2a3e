package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TenantTerms is a policy's section that lets clients create keysets under tenant-*.
const TenantTerms = "keysets:\n  tenant-*: {threshold: 2, modes: [sealed], max: 5000, per_day: 5000}\n"

// AllowTenants gives nodes the TenantTerms, and a client the rights to create and use such keysets.
func AllowTenants(t testing.TB, client string, nodeDirs ...string) {
	t.Helper()
	for _, dir := range nodeDirs {
		file := filepath.Join(dir, "policy.yaml")
		policy, err := os.ReadFile(file)
		OrFatal(t, err)
		OrFatal(t, os.WriteFile(file, append(policy, TenantTerms...), 0o600))
		grant := exec.Command(filepath.Join(Bin, "tae-node"), "client", "grant", client, "tenant-*=create,encrypt,decrypt", "--dir", dir)
		if out, err := grant.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
}
