package compat

import (
	"encoding/json"
	"log/slog"
	"os"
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
