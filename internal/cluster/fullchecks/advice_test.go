package fullchecks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/protocol"
)

func TestNodeAdvice(t *testing.T) {
	for _, c := range []struct {
		setting, cluster string
		suite            protocol.Suite
		n, t             int
		want             string
	}{
		{"", "prod", protocol.SuiteTAE1, 4, 2, "restart the nodes; to accept"},
		{"", "prod", protocol.SuiteTAE1, 3, 2, "writes then stop"},
		{"", "prod", protocol.SuiteTAE3, 3, 2, ""},
		{"", "dev", protocol.SuiteTAE1, 3, 2, ""},
		{"require_full_checks: []", "prod", protocol.SuiteTAE1, 4, 3, ""},
		{"require_full_checks: [other]", "prod", protocol.SuiteTAE1, 4, 2, ""},
		{"require_full_checks: ['*']", "prod", protocol.SuiteTAE1, 4, 2, ""},
		{"require_full_checks: ['*']", "prod", protocol.SuiteTAE1, 4, 3, "3 of 4 allows no full checks"},
	} {
		file := filepath.Join(t.TempDir(), "node.yaml")
		if err := os.WriteFile(file, []byte("version: 1\nname: n1\ncluster: c.yaml\npolicy: p.yaml\npassphrase: {file: pass}\n"+c.setting), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, err := config.LoadNode(file, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := NodeAdvice(cfg, c.cluster, "orders", c.suite, c.n, c.t); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
