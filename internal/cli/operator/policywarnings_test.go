package operator

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
)

func TestPolicyWarnings(t *testing.T) {
	for threshold, want := range map[int]string{2: "", 3: "need 5 nodes", 4: "with t = n", 5: "exceeds the cluster's 4 nodes"} {
		policy := &config.Policy{Keysets: map[string]config.KeysetTerms{"tenant-*": {Threshold: threshold}}}
		if got := strings.Join(PolicyWarnings(policy, 4), "\n"); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%d of 4: got %q, want %q", threshold, got, want)
		}
	}
}
