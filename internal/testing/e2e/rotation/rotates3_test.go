//go:build system

package rotation

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/s3test"
)

func TestRotateBucket(t *testing.T) {
	t.Parallel()
	cluster, _ := e2e.RotateCluster(t, 3)
	fake, c := s3test.StartFake(t), e2e.FilesClient{T: t, Config: cluster.ClientConfig()}
	rotate := func(code int, want string, args ...string) {
		t.Helper()
		c.Run(code, want, nil, append([]string{"rotate", "--endpoint", fake.Endpoint}, args...)...)
	}
	object := c.Run(0, "", []byte("secret"), "encrypt")
	for _, key := range []string{"50%/a", "b", "c"} {
		fake.Set(key, object, nil)
	}
	fake.Set("50%/held", object, http.Header{"X-Amz-Object-Lock-Legal-Hold": {"ON"}})
	fake.Set("notes", []byte("text"), nil)
	e2e.NewEpoch(t, cluster, "files")

	rotate(2, "--endpoint requires s3://", t.TempDir())
	rotate(2, "give one s3://", e2e.TestBucket, "file")
	rotate(2, "name cannot be empty", "s3://")
	rotate(2, "only with local files", e2e.TestBucket, "--token-only", t.TempDir())
	rotate(2, "--unconditional does not pass through the queue", e2e.TestBucket, "--unconditional", "--queue", "")
	c.Run(0, "--unconditional", nil, "rotate", "worker", "--help")
	rotate(3, "the prefix is literal", e2e.TestBucket+"/*", "--check")
	rotate(20, "4 left behind", e2e.TestBucket, "--check")
	rotate(20, "50%/a: moved, epoch 1 to 2\n50%/held: failed: the object is under a legal hold", e2e.TestBucket+"/50%/")
	rotate(0, "1 of 1 objects re-encrypted", e2e.TestBucket+"/b", "--reencrypt")

	fake.Set("50%/held", object, nil)
	fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		if r.Header.Del("If-Match"); r.URL.Query().Has("versioning") || r.URL.Query().Has("versions") {
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied", "")
		} else {
			next(w, r)
		}
	})
	rotate(20, "does not enforce If-Match", e2e.TestBucket)
	rotate(0, "2 of 4 objects moved", e2e.TestBucket, "--unconditional")
	rotate(20, "s3:ListBucketVersions", e2e.TestBucket, "--check")
	fake.Intercept(nil)
	rotate(0, "1 skipped: not a TAE object", e2e.TestBucket, "--check")
	e2e.DestroyEpoch(t, cluster, "files", 1)
	for _, key := range []string{"50%/a", "50%/held", "b", "c"} {
		c.Run(0, "secret", fake.Get(t, key), "decrypt")
	}
}

func beginUpload(t *testing.T, server s3test.Server, key string) (id string) {
	id, err := server.API.NewMultipartUpload(t.Context(), s3test.Bucket, key, minio.PutObjectOptions{})
	if err != nil {
		t.Error(err)
	}
	return id
}

func abortUpload(t *testing.T, server s3test.Server, key, id string) {
	if err := server.API.AbortMultipartUpload(t.Context(), s3test.Bucket, key, id); err != nil {
		t.Error(err)
	}
}

func TestCheckBucketWithOpenUploads(t *testing.T) {
	t.Parallel()
	cluster, _ := e2e.RotateCluster(t, 3)
	fake, c := s3test.StartFake(t), e2e.FilesClient{T: t, Config: cluster.ClientConfig()}
	check := func(code int, want string, args ...string) {
		t.Helper()
		c.Run(code, want, nil, append([]string{"rotate", "--check", "--endpoint", fake.Endpoint, e2e.TestBucket}, args...)...)
	}
	old := c.Run(0, "", []byte("secret"), "encrypt")
	e2e.NewEpoch(t, cluster, "files")
	id := beginUpload(t, fake.Server, "a")
	beginUpload(t, fake.Server, "b")
	check(20, "b?uploadId=1: multipart upload still open", "--wait-uploads=1ms")
	check(20, "abort-multipart-upload --endpoint-url="+fake.Endpoint, "--wait-uploads=0")
	check(20, " --bucket=bucket --key=b --upload-id=1\n", "--wait-uploads=0")
	check(20, "still open", "--wait-uploads=0", "--allow-unlisted-uploads")
	check(0, "a?uploadId=1", "--wait-uploads=0", "--allow-skipped")
	abortUpload(t, fake.Server, "b", id)

	// While the check waits, one upload ends and the next begins.
	endWhileWaiting := func(key string, data []byte) {
		var listings atomic.Int64
		fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			if r.Method == http.MethodGet && r.URL.Query().Has("uploads") && listings.Add(1) == 5 {
				fake.Set(key, data, nil)
				abortUpload(t, fake.Server, key, id)
				beginUpload(t, fake.Server, key+"a")
			}
			next(w, r)
		})
	}
	endWhileWaiting("a", c.Run(0, "", []byte("secret"), "encrypt"))
	check(0, "files   2      1")
	endWhileWaiting("aa", old)
	check(20, "aa: left behind")

	for status, want := range map[int]string{403: "s3:ListBucketMultipartUploads", 501: "does not list multipart uploads"} {
		fake.Set("aa", nil, nil)
		fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			if r.URL.Query().Has("uploads") {
				s3test.Refuse(w, status, "Refused", "")
			} else {
				next(w, r)
			}
		})
		check(20, want)
		check(0, "uploads, which cannot be listed", "--allow-unlisted-uploads")
		fake.Set("aa", []byte("PK\x03\x04"), nil)
		check(20, "compressed", "--allow-unlisted-uploads")
	}
}
