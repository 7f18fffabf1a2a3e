//go:build system && integration

package compat

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"github.com/tae/tae/internal/testing/vaulttest"
)

func TestIntegrationReleasedMigrationsGoBack(t *testing.T) {
	v0140.onward(t, func(f fixture) {
		f = f.startRecommended()
		vault := vaulttest.Start(f)
		vault.Post(f, "transit/restore/frozen", fmt.Sprintf(`{"backup":%q}`, bytes.TrimSpace(f.read("vault-key"))))
		reverse := func(code int, args ...string) {
			cmd := f.command("tae-client", append([]string{"migrate", "transit", "--reverse", "--allow-http", "--vault-key-name", "frozen", "--keyset", "default"}, args...)...)
			// A journal is bound to Vault's address. With Vault as its own proxy, that has no port.
			cmd.Env = append(vault.Env(f), "TAE_CONFIG=cluster/client.yaml", "VAULT_ADDR=http://vault.invalid", "HTTP_PROXY="+vault.URL)
			out, err := cmd.CombinedOutput()
			if cmd.ProcessState.ExitCode() != code {
				f.Fatalf("%q: got %v, want exit code %d\n%s", args, err, code, out)
			}
		}

		// Vault's values are random, so only the journal can give the same one again.
		want := f.read("reversed.jsonl")
		f.check(os.Remove(f.path("reversed.jsonl")))
		reverse(20, "lines.jsonl", "-o", "reversed.jsonl")
		if got := f.read("reversed.jsonl"); !bytes.Equal(got, want) {
			f.Errorf("got %s, want %s", got, want)
		}

		reverse(0, "--mixed", "mixed.txt", "-o", "mixed.txt")
		for _, value := range f.mixedValues() {
			if got := vault.Post(f, "transit/decrypt/frozen", fmt.Sprintf(`{"ciphertext":%q}`, value)).Plaintext; !bytes.Equal(got, f.read("short")) {
				f.Errorf("%s decrypts to %q", value, got)
			}
		}
	})
}
