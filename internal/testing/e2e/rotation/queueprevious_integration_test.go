//go:build system && integration && unix

package rotation

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/sqltest"
)

// One release sets up the queue, queues a bucket and reports on it, and a worker of the other rotates it.
func TestIntegrationQueueOfPreviousVersion(t *testing.T) {
	previous := os.Getenv(e2e.PreviousVar)
	if previous == "" {
		t.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	t.Parallel()
	cluster, _ := e2e.RotateCluster(t, 3)
	postgres, c := sqltest.StartPostgres(t), e2e.FilesClient{T: t, Config: cluster.ClientConfig()}
	object := c.Run(0, "", []byte("secret"), "encrypt")
	e2e.NewEpoch(t, cluster, "files")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // "status --wait" outlasts a worker that has failed
	defer cancel()
	rotate := func(programs string, args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, filepath.Join(programs, "tae-client"), append([]string{"--config", c.Config, "rotate"}, args...)...)
	}

	for _, pair := range []struct{ submitter, worker string }{{previous, e2e.Bin}, {e2e.Bin, previous}} {
		queue, fake := "--queue="+postgres.NewDatabase(t), s3test.StartFake(t)
		endpoint := "--endpoint=" + fake.Endpoint
		for i := range 5 {
			fake.Set(fmt.Sprintf("doc%dz", i), object, nil)
		}
		if out, err := rotate(pair.submitter, queue, endpoint, "--keyset=files", "--detach", "--range-size=2", e2e.TestBucket).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", pair.submitter, err, out)
		}

		worker := &queueProcess{Cmd: rotate(pair.worker, "worker", queue, endpoint)}
		worker.Stderr = t.Output()
		e2e.OrFatal(t, worker.Start())
		t.Cleanup(worker.kill)
		for _, programs := range []string{pair.submitter, pair.worker} {
			out, err := rotate(programs, "status", queue, "--wait").CombinedOutput()
			if err != nil || !strings.Contains(string(out), "3 of 3 done") || !strings.Contains(string(out), "5 moved") {
				t.Errorf("status of %s: %v\n%s", programs, err, out)
			}
		}
		c.Run(0, "files   2      5", nil, "rotate", "--check", endpoint, e2e.TestBucket)
	}
}
