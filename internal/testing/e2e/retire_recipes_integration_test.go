//go:build integration && unix

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/vaulttest"
)

const (
	recipeVault = `disable_mlock = true
storage "file" { path = %q }
listener "tcp" {
  address     = %q
  tls_disable = true
}
seal "transit" {
  mount_path = "transit/"
  key_name   = "default"
}
`
	recipeTofu = `terraform {
  encryption {
    key_provider "openbao" "tae" { key_name = "default" }
    method "aes_gcm" "tae" { keys = key_provider.openbao.tae }
    state { method = method.aes_gcm.tae }
  }
}
output "password" { value = "a secret" }
`
)

// The recipes of docs/rotation.md: each program's data outlives the epoch that it began in.
func TestIntegrationProgramsWithTheirOwnKey(t *testing.T) {
	t.Parallel()
	s, agentAddr, vaultAddr := newRetireSite(t, 3, 2), vaulttest.FreeAddress(t), vaulttest.FreeAddress(t)
	s.write("token", "a-token-that-is-long-enough-for-the-agent")
	agent := vaulttest.Server{URL: "http://" + agentAddr, Token: s.read("token")}
	s.client("agent --token-file token --listen " + agentAddr).awaitOutput("msg=serving")
	run := func(program, args string) string {
		t.Helper()
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), testtier.Program(t, program), strings.Fields(args)...)
		cmd.Dir, cmd.Env, cmd.Stderr = s.dir, agent.Env(t), &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s %s: %v\n%s%s", program, args, err, out, &stderr)
		}
		return string(out)
	}
	startVault := func(ready string) (stop func()) { return agent.Launch(t, ready, "-config", s.path("vault.hcl")) }

	s.write("plain.yaml", "password: a secret\n")
	s.write("data/secrets.yaml", run("sops", "--encrypt --hc-vault-transit "+agent.URL+"/v1/transit/keys/default plain.yaml"))
	s.check(os.Mkdir(s.path("tofu"), 0o700))
	s.write("tofu/main.tf", recipeTofu)
	run("tofu", "-chdir=tofu apply -auto-approve")
	s.write("vault.hcl", fmt.Sprintf(recipeVault, s.path("vault"), vaultAddr))
	stop := startVault("Vault server started")
	vaulttest.Server{URL: "http://" + vaultAddr}.Post(t, "sys/init", `{"recovery_shares":1,"recovery_threshold":1}`)

	newEpoch(t, s.c, "default")
	s.write("stores.yaml", filesInventory)
	s.client("rotate --stores stores.yaml --json").expect(0, `"rotated":1`)
	run("tofu", "-chdir=tofu apply -refresh-only -auto-approve")
	stop()
	startVault("unsealed with stored key")()

	destroyEpoch(t, s.c, "default", 1)
	if sops, tofu := run("sops", "--decrypt data/secrets.yaml"), run("tofu", "-chdir=tofu output -raw password"); sops != s.read("plain.yaml") || tofu != "a secret" {
		t.Errorf("sops: %q, OpenTofu: %q", sops, tofu)
	}
	startVault("unsealed with stored key")
}
