package s3test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/testtier"
)

// MinIO is a MinIO server with one drive.
type MinIO struct{ Server }

// minioProgram finds a program in TEST_TAE_MINIO. They stay off PATH, where mc may be Midnight Commander.
func minioProgram(name string) string { return filepath.Join(os.Getenv("TEST_TAE_MINIO"), name) }

// StartMinIO runs a new server until the test ends.
func StartMinIO(t testing.TB) *MinIO {
	t.Helper()
	ports, release, err := loopback.FreePorts(1)
	must.Succeed(t, err)
	t.Cleanup(release)
	addr, dir := fmt.Sprint("127.0.0.1:", ports[0]), t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	must.Succeed(t, err)
	defer log.Close()

	cmd := exec.Command(testtier.Program(t, minioProgram("minio")), "server", "--quiet", "--address", addr, filepath.Join(dir, "data"))
	cmd.Env = []string{
		"HOME=" + dir, "MINIO_ROOT_USER=" + AccessKey, "MINIO_ROOT_PASSWORD=" + SecretKey,
		"MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off", // nothing may leave loopback
		"MINIO_CI_CD=on", // reserves less memory
	}
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, endWithParent()
	must.Succeed(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})

	m := &MinIO{connect(t, addr)}
	if !eventually(m.ready) {
		out, _ := os.ReadFile(log.Name())
		t.Fatalf("MinIO did not start:\n%s", out)
	}
	must.Succeed(t, m.API.MakeBucket(t.Context(), Bucket, minio.MakeBucketOptions{}))
	return m
}

func (m *MinIO) ready() bool {
	response, err := http.Get(m.Endpoint + "/minio/health/cluster")
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func eventually(holds func() bool) bool {
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if holds() {
			return true
		}
	}
	return false
}

// MoveToTier makes the bucket of another server a tier, and has a lifecycle rule move the objects
// that put stores there. It waits for the keys to arrive, and removes the rule.
func (m *MinIO) MoveToTier(t testing.TB, name string, remote Server, put func(), keys ...string) {
	t.Helper()
	m.admin(t, "ilm", "tier", "add", "minio", "local", name, "--endpoint", remote.Endpoint, "--bucket", Bucket, "--access-key", AccessKey, "--secret-key", SecretKey)
	m.admin(t, "ilm", "rule", "add", "local/"+Bucket, "--transition-days", "0", "--transition-tier", name)
	put()
	for _, key := range keys {
		moved := eventually(func() bool {
			info, err := m.API.StatObject(t.Context(), Bucket, key, minio.StatObjectOptions{})
			return err == nil && info.Metadata.Get("X-Amz-Storage-Class") == name
		})
		if !moved {
			t.Fatalf("%q was not moved to tier %s", key, name)
		}
	}
	m.admin(t, "ilm", "rule", "rm", "--all", "--force", "local/"+Bucket)
}

// admin runs MinIO's client, to which the server is "local".
func (m *MinIO) admin(t testing.TB, args ...string) {
	t.Helper()
	cmd := exec.Command(testtier.Program(t, minioProgram("mc")), append([]string{"--quiet", "--config-dir", t.TempDir()}, args...)...)
	withKeys := strings.Replace(m.Endpoint, "//", fmt.Sprintf("//%s:%s@", AccessKey, SecretKey), 1)
	cmd.Env = []string{"HOME=" + t.TempDir(), "MC_HOST_local=" + withKeys, "MC_UPDATE=off", "MINIO_UPDATE=off"}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("mc %q: %v\n%s", args, err, out)
	}
}
