//go:build system

package upgrade

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/faultycluster"
)

// previousClient returns the tae-client of an earlier release. These tests need
// 0.6.0 or later, whose full checks outvote a node.
func previousClient(t *testing.T) string {
	old := os.Getenv(e2e.PreviousVar)
	return filepath.Join(old, "tae-client")
}

// A batchProcess is a running `tae-client batch encrypt`.
type batchProcess struct {
	t       *testing.T
	in      io.Writer
	results *json.Decoder
}

type batchResult struct {
	Ciphertext []byte
	Error      *struct{ Message string }
}

func startBatch(t *testing.T, program, config, level string) *batchProcess {
	cmd := exec.Command(program, "--config", config, "batch", "encrypt")
	cmd.Env = []string{"TAE_CLIENT_ENCRYPTION_CHECKS=" + level}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		_ = cmd.Wait() // the results say what has failed
	})
	return &batchProcess{t, in, json.NewDecoder(out)}
}

// encrypt waits for its result, so that every message is a request of its own.
func (b *batchProcess) encrypt(text string) (r batchResult) {
	b.t.Helper()
	_, err := fmt.Fprintf(b.in, "{\"text\":%q}\n", text)
	if err == nil {
		err = b.results.Decode(&r)
	}
	if err != nil {
		b.t.Fatal(err)
	}
	return r
}

func TestPreviousClientWithFullChecks(t *testing.T) {
	program := previousClient(t)
	for name, fault := range map[string]faultycluster.Fault{"flips rarely": faultycluster.FlipsRarely, "another key": faultycluster.UsesAnotherKey, "stalls": faultycluster.Stalls} {
		t.Run(name, func(t *testing.T) {
			cluster := faultycluster.StartNodes(t, 4)
			cluster.Requiring.Store(true)
			cluster.SetFault(fault)
			cluster.Faulty.Store(1)
			batch := startBatch(t, program, cluster.Config, "full")
			objects := make([]client.Item, 2000)
			for i := range objects {
				r := batch.encrypt(fmt.Sprint(i))
				if r.Error != nil {
					t.Fatalf("request %d: %s", i, r.Error.Message)
				}
				objects[i].Data = r.Ciphertext
			}

			cluster.Stop(1)
			reader, err := client.Open(t.Context(), client.WithConfigFile(cluster.Config))
			if err != nil {
				t.Fatal(err)
			}
			defer reader.Close()
			results, err := reader.Keyset("default").DecryptBatch(t.Context(), objects)
			if err != nil {
				t.Fatal(err)
			}
			for i, r := range results {
				if string(r.Data) != fmt.Sprint(i) {
					t.Fatalf("object %d: got %q, %v", i, r.Data, r.Err)
				}
			}
		})
	}
}

// A client of 0.6.0 is told what to set. Later ones change to full checks by themselves.
func TestPreviousClientIsToldToCheck(t *testing.T) {
	program := previousClient(t)
	const remedy = "set `encryption_checks: full` in client.yaml"
	config := e2e.StartRequiring(t, true).ClientConfig()
	run := func(input string, args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), program, append([]string{"--config", config}, args...)...)
		cmd.Env = []string{"TAE_CLIENT_ENCRYPTION_CHECKS=auto"}
		cmd.Stdin = bytes.NewBufferString(input)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	for _, command := range []string{"status", "doctor"} {
		if out, err := run("", command); err != nil {
			t.Errorf("%s: %v\n%s", command, err, out)
		}
	}
	out, err := run(strings.Repeat("{\"text\":\"m\"}\n", 10), "batch", "encrypt")
	if knowsRequiredChecks(t, filepath.Dir(program)) {
		if err != nil || strings.Count(out, `"ciphertext"`) != 10 {
			t.Errorf("the first batch: got %v, want 10 ciphertexts\n%s", err, out)
		}
		batch := startBatch(t, program, config, "auto")
		for i := range 3 {
			if r := batch.encrypt("m"); r.Error != nil {
				t.Errorf("message %d: %s", i, r.Error.Message)
			}
		}
		return
	}
	if err == nil || !strings.Contains(out, remedy) {
		t.Errorf("the first batch: %v\n%s", err, out)
	}
	batch := startBatch(t, program, config, "auto")
	if r := batch.encrypt("first"); r.Error != nil {
		t.Errorf("the first message: %s", r.Error.Message)
	}
	if r := batch.encrypt("second"); r.Error == nil || !strings.Contains(r.Error.Message, remedy) {
		t.Errorf("the second message: got %+v, want the remedy", r.Error)
	}
}

// knowsRequiredChecks reports whether the programs in a directory are of 0.7.0 or later.
func knowsRequiredChecks(t *testing.T, programs string) bool {
	s := &e2e.Site{T: t, Dir: t.TempDir()}
	return strings.Contains(s.StartFrom(programs, "tae-node dev --help").Expect(0, ""), "--require-full-checks")
}
