//go:build system

package rotation

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

// newArchivedTenants returns a running cluster in which n1 has archived each tenant's first epoch, and waits to destroy the second.
func newArchivedTenants(t testing.TB, nodes, keysets int) tenants {
	c := newTenantsWith(t, devcluster.Options{Nodes: nodes, Backups: true}, keysets, 3, true)
	c.start(e2e.Bin)
	c.awaitReady()
	for i := range keysets {
		_, err := admin.DestroyEpoch(t.Context(), c.NodeDirs()[0], fmt.Sprintf("tenant-%05d", i), 1)
		e2e.OrFatal(t, err)
	}
	c.atFirstNode(`tae-node keyset destroy 'tenant-*' --epoch 2 --after 30d --ignore-stores --dir "$DIR"`)
	for _, dir := range c.NodeDirs() {
		_, err := admin.CheckBackup(t.Context(), dir)
		e2e.OrFatal(t, err)
	}
	c.atFirstNode(`cp -R "$BACKUP" "$BACKUP.copy"`)
	return c
}

// atFirstNode runs a script, and returns its output, and the CPU time that it and all nodes have used meanwhile.
func (c tenants) atFirstNode(script string) (output string, cpu time.Duration) {
	nodes := func() (sum time.Duration) {
		for _, dir := range c.NodeDirs() {
			sum += e2e.CPUTime(c.t, dir)
		}
		return sum
	}
	cmd := exec.CommandContext(c.t.Context(), "sh", "-ec", script)
	cmd.Env = []string{"PATH=" + e2e.Bin + ":" + os.Getenv("PATH"), "DIR=" + c.NodeDirs()[0], "BACKUP=" + c.BackupDir(1), "KEY=" + c.BackupKey()}
	before := nodes()
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%.2000s", script, err, out)
	}
	return string(out), nodes() - before + cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// recallAndCancel checks that every tenant is recalled and keeps its order, and returns the CPU time of both commands.
func (c tenants) recallAndCancel() (recall, cancel time.Duration) {
	want := func(recalls int) {
		status, err := admin.Status(c.t.Context(), c.NodeDirs()[0])
		e2e.OrFatal(c.t, err)
		recalled := admin.Names(status.Keysets, func(k admin.KeysetInfo) bool { return k.Recall != nil })
		ordered := admin.Names(status.Keysets, func(k admin.KeysetInfo) bool {
			return k.Destruction != nil && k.Destruction.State != admin.DestructionHeld
		})
		if len(recalled) != recalls || len(ordered) != c.keysets {
			c.t.Fatalf("got %d recalls and %d orders, want %d and %d", len(recalled), len(ordered), recalls, c.keysets)
		}
	}
	out, recall := c.atFirstNode(`tae-node backup open "$BACKUP.copy" --identity "$KEY" --keyset 'tenant-*' --destroyed-within 1d --quiet |
		tae-node keyset recall --client dev --for 1d --dir "$DIR"`)
	if strings.Count(out, "is recalled") != 1 {
		c.t.Errorf("want one line for all tenants:\n%.2000s", out)
	}
	want(c.keysets)
	_, cancel = c.atFirstNode(`tae-node keyset recall 'tenant-*' --cancel --dir "$DIR"`)
	want(0)
	return recall, cancel
}

func TestRecallOfManyTenants(t *testing.T) {
	t.Parallel()
	newArchivedTenants(t, 1, scale(t, admin.MaxBatch+1, admin.MaxBatch+1, 5000)).recallAndCancel()
}

// BenchmarkRecall measures the CPU time of one operator's pipeline and of all four nodes. The recall also
// stops a wait of each tenant. Run it with -benchtime 1x.
func BenchmarkRecall(b *testing.B) {
	var each []float64
	for _, keysets := range []int{200, 2000} {
		c := newArchivedTenants(b, 4, keysets)
		recall, cancel := c.recallAndCancel()
		c.stopNodes()
		each = append(each, 1000*recall.Seconds()/float64(keysets))
		b.ReportMetric(each[len(each)-1], fmt.Sprint("recall-ms/tenant-of-", keysets))
		b.ReportMetric(1000*cancel.Seconds()/float64(keysets), fmt.Sprint("cancel-ms/tenant-of-", keysets))
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(each[1]/each[0], "growth")
	if each[1] > 1.5*each[0] {
		b.Errorf("got %.2f ms for each tenant, want at most 1.5 times as much at 2,000 as at 200", each)
	}
}
