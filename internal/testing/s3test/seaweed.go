package s3test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/testtier"
)

// WriterAccessKey, with SecretKey, may only write objects to SeaweedFS's Bucket: it can neither read nor list.
const WriterAccessKey = "test-writer-key"

const identities = `{"identities": [{"name": "test", "actions": ["Admin"],
	"credentials": [{"accessKey": "` + AccessKey + `", "secretKey": "` + SecretKey + `"}]},
	{"name": "writer", "actions": ["Write:` + Bucket + `"],
	"credentials": [{"accessKey": "` + WriterAccessKey + `", "secretKey": "` + SecretKey + `"}]}]}`

// Seaweed is a SeaweedFS server that checks signatures.
type Seaweed struct {
	Server
	dir     string
	ports   map[string]int // by flag
	process *exec.Cmd
}

// StartSeaweed runs a new server until the test ends.
func StartSeaweed(t testing.TB) *Seaweed {
	t.Helper()
	s := &Seaweed{dir: t.TempDir(), ports: freePorts(t)}
	s.Server = connect(t, fmt.Sprint("127.0.0.1:", s.ports["s3.port"]))
	must.Succeed(t, os.WriteFile(filepath.Join(s.dir, "s3.json"), []byte(identities), 0o600))
	t.Cleanup(s.Kill)
	s.Start(t)
	s.makeBucket(t)
	return s
}

// makeBucket accepts a bucket that exists, since the client repeats a request that fails while the server starts.
func (s *Seaweed) makeBucket(t testing.TB) {
	if err := s.API.MakeBucket(t.Context(), Bucket, minio.MakeBucketOptions{}); minio.ToErrorResponse(err).Code != minio.BucketAlreadyExists {
		must.Succeed(t, err)
	}
}

func freePorts(t testing.TB) map[string]int {
	ports := map[string]int{}
	for _, service := range []string{"master", "volume", "filer", "s3"} {
		for _, flag := range []string{".port", ".port.grpc"} {
			free, release, err := loopback.FreePorts(1)
			must.Succeed(t, err)
			t.Cleanup(release)
			ports[service+flag] = free[0]
		}
	}
	return ports
}

// Start starts the server after Kill, at the same address, and waits until it listens.
func (s *Seaweed) Start(t testing.TB) {
	t.Helper()
	log, err := os.Create(filepath.Join(s.dir, "log"))
	must.Succeed(t, err)
	defer log.Close()
	cmd := exec.Command(testtier.Program(t, "weed"), "-logtostderr", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
		"-master.telemetry=false", "-master.peers=none", "-master.electionTimeout=1s", "-volume.max=100", "-volume.minFreeSpace=0",
		"-s3", "-s3.config=s3.json", "-s3.port.iceberg=0")
	for flag, port := range s.ports {
		cmd.Args = append(cmd.Args, fmt.Sprintf("-%s=%d", flag, port))
	}
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = s.dir, log, endWithParent()
	cmd.Env = []string{"HOME=" + s.dir, "WEED_MASTER_VOLUME_GROWTH_COPY_1=1"}
	must.Succeed(t, cmd.Start())
	s.process = cmd
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if conn, err := net.Dial("tcp", s.API.EndpointURL().Host); err == nil {
			conn.Close()
			return
		}
	}
	out, _ := os.ReadFile(log.Name())
	t.Fatalf("SeaweedFS did not start:\n%s", out)
}

// Kill ends the server without warning, and removes the sockets that it always puts in /tmp.
func (s *Seaweed) Kill() {
	if s.process == nil {
		return
	}
	s.process.Process.Kill()
	s.process.Wait()
	s.process = nil
	for _, port := range s.ports {
		sockets, _ := filepath.Glob(fmt.Sprintf("/tmp/seaweedfs-*-%d.sock", port))
		for _, socket := range sockets {
			os.Remove(socket)
		}
	}
}
