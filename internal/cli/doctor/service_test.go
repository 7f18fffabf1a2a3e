package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/internal/node/admin"
)

func TestAdviceToStartANode(t *testing.T) {
	original := isService
	t.Cleanup(func() { isService = original })
	isService = func(dir string) bool { return dir == "/var/lib/tae" }
	for _, c := range []struct {
		dir        string
		err        error
		want, none string
	}{
		{"/var/lib/tae", admin.ErrNotRunning, "the node is not running; remedy: systemctl start tae-node", "tae-node run"},
		{"drill", admin.ErrNotRunning, "the node is not running; remedy: tae-node run --dir drill", "systemctl"},
		{"/var/lib/tae", admin.ErrNoPermission, "no permission", "not running"},
	} {
		r := Site{Node: "n1", Dir: c.dir}.newReport()
		r.notRunning(c.dir, c.err)
		f := r.Findings[0]
		if f.Level != Warn || !strings.Contains(f.Describe("; remedy: "), c.want) || strings.Contains(fmt.Sprintf("%+v", f), c.none) {
			t.Errorf("%s, %v: got %+v, want a warning with %q and without %q", c.dir, c.err, f, c.want, c.none)
		}
	}
}

// TestSystemdHostFaults has an address that the machine lacks.
func TestOpsAddressOfThisMachine(t *testing.T) {
	for _, ops := range []string{"", "127.0.0.1:9770", "localhost:9770"} {
		var r Report
		r.opsAddress(t.Context(), ops)
		if len(r.Findings) > 0 {
			t.Errorf("%q: got %+v, want no finding", ops, r.Findings)
		}
	}
}
