package vaulttest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/must"
)

const durableConfig = `disable_mlock = true
storage "file" { path = %q }
listener "tcp" {
  address     = %q
  tls_disable = true
}
`

// A Durable is a Vault that keeps its keys while it is stopped. Its Server has the root token.
type Durable struct {
	Server
	// Stop kills the server.
	Stop func()

	config, unsealKey string
}

// StartDurable runs a new Durable with the transit engine, and no key, until the test ends.
func StartDurable(t testing.TB) *Durable {
	t.Helper()
	addr := FreeAddress(t)
	d := &Durable{Server: Server{URL: "http://" + addr}, config: filepath.Join(t.TempDir(), "vault.hcl")}
	must.Succeed(t, os.WriteFile(d.config, fmt.Appendf(nil, durableConfig, t.TempDir(), addr), 0o600))
	d.launch(t)

	var secrets struct {
		Keys      []string
		RootToken string `json:"root_token"`
	}
	code, response := d.Do(t, http.MethodPost, "sys/init", `{"secret_shares":1,"secret_threshold":1}`, nil)
	if json.Unmarshal(response, &secrets) != nil || len(secrets.Keys) != 1 {
		t.Fatalf("sys/init: status %d: %s", code, response)
	}
	d.Token = secrets.RootToken
	d.unsealKey = secrets.Keys[0]
	d.unseal(t)
	d.Post(t, "sys/mounts/transit", `{"type":"transit"}`)
	return d
}

// Restart starts and unseals the server after Stop.
func (d *Durable) Restart(t testing.TB) {
	t.Helper()
	d.launch(t)
	d.unseal(t)
}

func (d *Durable) launch(t testing.TB) {
	d.Stop = d.Launch(t, "Vault server started", "-config", d.config)
}

func (d *Durable) unseal(t testing.TB) {
	d.Post(t, "sys/unseal", fmt.Sprintf(`{"key":%q}`, d.unsealKey))
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		code, response := d.Do(t, http.MethodGet, "sys/mounts", "", nil)
		if code == http.StatusOK {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("Vault does not serve after it was unsealed: status %d: %s", code, response)
		}
	}
}
