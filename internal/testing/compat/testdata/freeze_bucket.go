package s3test

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

// TestFreeze writes a bucket as tae-client has rotated it. freeze.sh adds this to the
// release's tests, whose server is the only one at hand with an archive class.
func TestFreeze(t *testing.T) {
	IsolateEnvironment()
	read := func(name string) []byte {
		b, err := os.ReadFile(name)
		must.Succeed(t, err)
		return b
	}
	f, key := StartFake(t), base64.StdEncoding.EncodeToString(read("objects/default.key-default.datakey"))
	object := read("objects/default.short.layered-file")
	f.Set("archived", object, http.Header{"X-Amz-Storage-Class": {"DEEP_ARCHIVE"}, "X-Amz-Restore": {`ongoing-request="false"`}, "X-Amz-Meta-Key": {key}})
	f.Set("envelope", read("long"), http.Header{"X-Amz-Meta-Key": {key}})
	f.Set("synced", object, http.Header{"X-Amz-Meta-Md5chksum": {"stale"}})
	if out, err := exec.Command("tae-client", "rotate", "--no-acl", "--endpoint", f.Endpoint, "s3://"+Bucket).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	objects := f.Objects()
	for _, o := range objects {
		maps.DeleteFunc(o.Header, func(name string, _ []string) bool {
			return name != "X-Amz-Storage-Class" && !strings.HasPrefix(name, "X-Amz-Meta-")
		})
	}
	b, err := json.Marshal(objects)
	must.Succeed(t, err)
	must.Succeed(t, os.WriteFile("bucket.json", b, 0o600))
}
