package compat

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	kmsapi "k8s.io/kms/apis/v2"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/kms"
)

// The envelopes were made under the frozen cluster: for each suite, one of a seed and one long
// enough to overflow into the annotation.
func TestKMSVersion1Opens(t *testing.T) {
	t.Parallel()
	f := v010.unpack(t)
	cl, err := client.Open(t.Context(), client.WithConfigFile(f.start().ClientConfig()))
	f.check(err)
	defer cl.Close()
	var envelopes []struct {
		Keyset, Plaintext string
		Stored            *kmsapi.DecryptRequest
	}
	frozen, err := os.ReadFile("testdata/kms-v1.json")
	f.check(err)
	f.check(json.Unmarshal(frozen, &envelopes))
	if len(envelopes) != 4 {
		t.Fatalf("%d envelopes, want 4", len(envelopes))
	}
	for i, e := range envelopes {
		plugin := &kms.Plugin{Keyset: cl.Keyset(e.Keyset), Log: slog.New(slog.DiscardHandler)}
		if got, err := plugin.Decrypt(t.Context(), e.Stored); err != nil || string(got.Plaintext) != e.Plaintext {
			t.Errorf("envelope %d: got %q, %v", i, got.GetPlaintext(), err)
		}
	}
}

// The files hold a seed of each suite. An altered copy shows that the health check uses them.
func TestKMSSeedFileVersion1Opens(t *testing.T) {
	t.Parallel()
	f := v010.unpack(t)
	cl, err := client.Open(t.Context(), client.WithConfigFile(f.start().ClientConfig()))
	f.check(err)
	defer cl.Close()
	health := func(keyset string, stored []byte) error {
		file := filepath.Join(t.TempDir(), "kms.sock.seed")
		f.check(os.WriteFile(file, stored, 0o600))
		plugin := &kms.Plugin{Keyset: cl.Keyset(keyset), Log: slog.New(slog.DiscardHandler)}
		plugin.KeepSeedIn(file)
		_, err := plugin.Status(t.Context(), nil)
		return err
	}

	for _, keyset := range []string{"default", "verified"} {
		frozen, err := os.ReadFile("testdata/kms-v1-" + keyset + ".seed")
		f.check(err)
		if err := health(keyset, frozen); err != nil {
			t.Errorf("keyset %s: %v", keyset, err)
		}

		frozen[len(frozen)-1] ^= 1
		if err := health(keyset, frozen); err == nil || !strings.Contains(err.Error(), "the seed in use") {
			t.Errorf("keyset %s, with an altered seed: got %v", keyset, err)
		}
	}
}
