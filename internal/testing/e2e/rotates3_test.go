package e2e

import (
	"net/http"
	"testing"

	"github.com/tae/tae/internal/testing/s3test"
)

func init() { s3test.IsolateEnvironment() }

const testBucket = "s3://" + s3test.Bucket

func TestRotateBucket(t *testing.T) {
	t.Parallel()
	cluster, _ := rotateCluster(t, 3)
	fake, c := s3test.StartFake(t), filesClient{t, cluster.ClientConfig()}
	rotate := func(code int, want string, args ...string) {
		t.Helper()
		c.run(code, want, nil, append([]string{"rotate", "--endpoint", fake.Endpoint}, args...)...)
	}
	object := c.run(0, "", []byte("secret"), "encrypt")
	for _, key := range []string{"50%/a", "b", "c"} {
		fake.Set(key, object, nil)
	}
	fake.Set("50%/held", object, http.Header{"X-Amz-Object-Lock-Legal-Hold": {"ON"}})
	fake.Set("notes", []byte("text"), nil)
	newEpoch(t, cluster, "files")

	rotate(2, "--endpoint requires s3://", t.TempDir())
	rotate(2, "give one s3://", testBucket, "file")
	rotate(2, "name cannot be empty", "s3://")
	rotate(2, "only with local files", testBucket, "--token-only", t.TempDir())
	rotate(2, "--unconditional does not pass through the queue", testBucket, "--unconditional", "--queue", "")
	c.run(0, "--unconditional", nil, "rotate", "worker", "--help")
	rotate(3, "the prefix is literal", testBucket+"/*", "--check")
	rotate(20, "4 left behind", testBucket, "--check")
	rotate(20, "50%/a: moved, epoch 1 to 2\n50%/held: failed: the object is under a legal hold", testBucket+"/50%/")
	rotate(0, "1 of 1 objects re-encrypted", testBucket+"/b", "--reencrypt")

	fake.Set("50%/held", object, nil)
	fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		if r.Header.Del("If-Match"); r.URL.Query().Has("versioning") || r.URL.Query().Has("versions") {
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied", "")
		} else {
			next(w, r)
		}
	})
	rotate(20, "does not enforce If-Match", testBucket)
	rotate(0, "2 of 4 objects moved", testBucket, "--unconditional")
	rotate(20, "s3:ListBucketVersions", testBucket, "--check")
	fake.Intercept(nil)
	rotate(0, "1 skipped: not a TAE object", testBucket, "--check")
	destroyEpoch(t, cluster, "files", 1)
	for _, key := range []string{"50%/a", "50%/held", "b", "c"} {
		c.run(0, "secret", fake.Get(t, key), "decrypt")
	}
}
