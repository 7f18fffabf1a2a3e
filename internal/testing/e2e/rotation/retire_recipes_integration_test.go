//go:build system && integration && unix

package rotation

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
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
	s, agentAddr, vaultAddr := e2e.NewRetireSite(t, 3, 2), vaulttest.FreeAddress(t), vaulttest.FreeAddress(t)
	s.Write("token", "a-token-that-is-long-enough-for-the-agent")
	agent := vaulttest.Server{URL: "http://" + agentAddr, Token: s.Read("token")}
	s.Client("agent --token-file token --listen " + agentAddr).AwaitOutput("msg=serving")
	run := func(program, args string) string {
		t.Helper()
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), testtier.Program(t, program), strings.Fields(args)...)
		cmd.Dir, cmd.Env, cmd.Stderr = s.Dir, agent.Env(t), &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s %s: %v\n%s%s", program, args, err, out, &stderr)
		}
		return string(out)
	}
	startVault := func(ready string) (stop func()) { return agent.Launch(t, ready, "-config", s.Path("vault.hcl")) }

	s.Write("plain.yaml", "password: a secret\n")
	s.Write("data/secrets.yaml", run("sops", "--encrypt --hc-vault-transit "+agent.URL+"/v1/transit/keys/default plain.yaml"))
	s.Check(os.Mkdir(s.Path("tofu"), 0o700))
	s.Write("tofu/main.tf", recipeTofu)
	run("tofu", "-chdir=tofu apply -auto-approve")
	s.Write("vault.hcl", fmt.Sprintf(recipeVault, s.Path("vault"), vaultAddr))
	stop := startVault("Vault server started")
	vaulttest.Server{URL: "http://" + vaultAddr}.Post(t, "sys/init", `{"recovery_shares":1,"recovery_threshold":1}`)

	e2e.NewEpoch(t, s.C, "default")
	s.Write("stores.yaml", e2e.FilesInventory)
	s.Client("rotate --stores stores.yaml --json").Expect(0, `"rotated":1`)
	run("tofu", "-chdir=tofu apply -refresh-only -auto-approve")
	stop()
	startVault("unsealed with stored key")()

	e2e.DestroyEpoch(t, s.C, "default", 1)
	if sops, tofu := run("sops", "--decrypt data/secrets.yaml"), run("tofu", "-chdir=tofu output -raw password"); sops != s.Read("plain.yaml") || tofu != "a secret" {
		t.Errorf("sops: %q, OpenTofu: %q", sops, tofu)
	}
	startVault("unsealed with stored key")
}
