//go:build integration && unix

package e2e

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
)

// accountKey mixes keys that S3 and SeaweedFS list in different orders.
func accountKey(id int) string { return fmt.Sprintf("%d%c%d", id%10, "/.-"[id%3], id) }

func putAccount(t *testing.T, server s3test.Server, k *client.Keyset, id, version int) {
	item := accountItem(id, version)
	object, err := k.Encrypt(t.Context(), item.Data, item.AAD)
	if err != nil {
		t.Error(err)
	}
	server.Put(t, accountKey(id), object, minio.PutObjectOptions{})
}

// startBucketWriter overwrites random objects until stop, and counts each one's versions.
func startBucketWriter(t *testing.T, server s3test.Server, k *client.Keyset, versions []int) (stop func()) {
	var writer sync.WaitGroup
	stopped, random := make(chan struct{}), rand.New(rand.NewPCG(1, 2))
	writer.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(10 * time.Millisecond):
			}
			id := 7 * random.IntN(len(versions)/7) // leaves most objects to the rotation
			versions[id]++
			putAccount(t, server, k, id, versions[id])
		}
	})
	return sync.OnceFunc(func() {
		close(stopped)
		writer.Wait()
	})
}

// putLargeObject returns a function that checks the object's plaintext.
func putLargeObject(t *testing.T, server s3test.Server, k *client.Keyset, size int) (check func()) {
	const key = "5/large"
	plain, path := make([]byte, size), filepath.Join(t.TempDir(), "large")
	rand.NewChaCha8([32]byte{}).Read(plain)
	encryptTo(t, k, path, bytes.NewReader(plain))
	if _, err := server.API.FPutObject(t.Context(), s3test.Bucket, key, path, minio.PutObjectOptions{}); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := os.WriteFile(path, server.Get(t, key), 0o600); err != nil {
			t.Fatal(err)
		}
		if sum, err := plainSum(t, k, path); err != nil || sum != sha256.Sum256(plain) {
			t.Errorf("the large object does not decrypt to its plaintext: %v", err)
		}
	}
}

// Three workers rotate a bucket that is being written. One is killed within a range, and
// the S3 server crashes.
func TestIntegrationRotateBucketWithFaults(t *testing.T) {
	t.Parallel()
	objects, largeSize := 400, 20<<20
	if testtier.FullSize() {
		objects, largeSize = 5000, 200<<20
	}
	cluster, k := rotateCluster(t, 3)
	queue, c := sqltest.StartPostgres(t).URL, filesClient{t, cluster.ClientConfig()}
	weed := s3test.StartSeaweed(t)
	endpoint := "--endpoint=" + weed.Endpoint
	survivors := []*queueProcess{startQueueWorker(t, c.config, queue, endpoint), startQueueWorker(t, c.config, queue, endpoint)}
	victim := startQueueWorker(t, c.config, queue, endpoint, "--concurrency", "1")
	bucket := []string{"--keyset", "files", endpoint, testBucket}
	checkLarge := putLargeObject(t, weed.Server, k, largeSize)
	each(t, objects, 1, 16, func(id, _ int) error { putAccount(t, weed.Server, k, id, 0); return nil })
	newEpoch(t, cluster, "files")

	versions := make([]int, objects)
	stopWriter := startBucketWriter(t, weed.Server, k, versions)
	defer stopWriter()
	run := startQueueProcess(t, c.config, append(bucket, "--queue", queue, "--job-timeout", "10s", "--range-size", fmt.Sprint(objects/10))...)
	victim.await(t, "range started")
	victim.kill()
	survivors[0].await(t, "range done")
	weed.Kill()
	weed.Start(t)
	run.succeed(t)
	stopWriter()

	logs := survivors[0].output() + survivors[1].output()
	jobs := sqltest.Value[string](t, sqltest.Open(t, queue), "SELECT string_agg(j::text || r::text, '') FROM tae_rotate.river_job j, tae_rotate.run r")
	for text, want := range map[string]bool{"rescued": true, "S3 request failed": true, s3test.SecretKey: false, s3test.AccessKey: false} {
		if strings.Contains(jobs+logs, text) != want {
			t.Errorf("%q in the queue or the logs: %v", text, !want)
		}
	}
	peak := max(peakMemory(survivors[0].Process.Pid), peakMemory(survivors[1].Process.Pid)) >> 10
	if t.Logf("workers' peak memory: %d MiB\n%s", peak, run.output()); peak >= 128 {
		t.Error("a worker took 128 MiB or more")
	}
	c.run(0, fmt.Sprint("files   2      ", objects+1), nil, append([]string{"rotate", "--check"}, bucket...)...)
	destroyEpoch(t, cluster, "files", 1)
	checkLarge()
	each(t, objects, 1, 16, func(id, _ int) error {
		want := accountItem(id, versions[id])
		if got, err := k.Decrypt(t.Context(), weed.Get(t, accountKey(id)), want.AAD); !bytes.Equal(got, want.Data) {
			return fmt.Errorf("object %d holds %q, %v; want %q", id, got, err, want.Data)
		}
		return nil
	})
}

func TestIntegrationRotateBucketAtAnotherEndpoint(t *testing.T) {
	t.Parallel()
	cluster, _ := rotateCluster(t, 3)
	queue, c := sqltest.StartPostgres(t).URL, filesClient{t, cluster.ClientConfig()}
	own, other := s3test.StartFake(t), s3test.StartFake(t)
	c.run(0, "", nil, "rotate", "--queue", queue, "--detach", "--endpoint", other.Endpoint, testBucket)
	other.Intercept(func(_ http.ResponseWriter, r *http.Request, _ http.HandlerFunc) {
		t.Error("the worker requested", r.URL)
	})
	startQueueWorker(t, c.config, queue, "--endpoint", own.Endpoint).await(t, "a worker's S3 endpoint is not")
}

func TestIntegrationRotateVersionedBucket(t *testing.T) {
	t.Parallel()
	cluster, k := rotateCluster(t, 3)
	weed, c := s3test.StartSeaweed(t), filesClient{t, cluster.ClientConfig()}
	rotate := func(code int, want string, args ...string) {
		t.Helper()
		c.run(code, want, nil, append([]string{"rotate", "--endpoint", weed.Endpoint, testBucket}, args...)...)
	}
	if err := weed.API.EnableVersioning(t.Context(), s3test.Bucket); err != nil {
		t.Fatal(err)
	}
	putAccount(t, weed.Server, k, 1, 0)
	first, err := weed.API.StatObject(t.Context(), s3test.Bucket, accountKey(1), minio.StatObjectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	newEpoch(t, cluster, "files")
	rotate(0, "1 skipped: old version, which stays in its epoch")
	weed.Put(t, first.Key, weed.Get(t, first.Key), minio.PutObjectOptions{})
	rotate(20, first.VersionID+": old version in an old epoch", "--check")
	rotate(0, "files   2      1", "--check", "--allow-skipped")
	if err := weed.API.RemoveObject(t.Context(), s3test.Bucket, first.Key, minio.RemoveObjectOptions{VersionID: first.VersionID}); err != nil {
		t.Fatal(err)
	}
	rotate(0, "1 skipped: old version that needs no old epoch", "--check")
}
