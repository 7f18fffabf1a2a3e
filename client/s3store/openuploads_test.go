package s3store

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"testing"

	"github.com/tae/tae/internal/testing/s3test"
)

// A listed upload counts, unless MinIO says that the bucket does not have it.
func TestUploadsOfOtherBuckets(t *testing.T) {
	ofMinIO := base64.RawURLEncoding.EncodeToString([]byte("0b9c6f0e-1d2a-4c3b-8e4f-5a6b7c8d9e0f.7f1e2d3c-4b5a-4978-8695-a4b3c2d1e0f9x1800000000000000000"))
	for name, c := range map[string]struct {
		key, id string
		status  int // for the list of parts
		code    string
		want    int
	}{
		"of another bucket": {"k", ofMinIO, 404, "NoSuchUpload", 0},
		"of this bucket":    {"k", ofMinIO, 200, "", 1},
		"parts denied":      {"k", ofMinIO, 403, "AccessDenied", 1},
		"server failing":    {"k", ofMinIO, 503, "SlowDownRead", 1},
		"a proxy's 404":     {"k", ofMinIO, 404, "", 1},
		"key altered":       {"k\uFFFD", ofMinIO, 404, "NoSuchUpload", 1},
		"another server":    {"k", "c29tZSB1cGxvYWQ", 404, "NoSuchUpload", 1},
	} {
		fake := s3test.StartFake(t)
		fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			switch query := r.URL.Query(); {
			case query.Has("uploads"):
				fmt.Fprintf(w, "<ListMultipartUploadsResult><Upload><Key>%s</Key><UploadId>%s</UploadId></Upload></ListMultipartUploadsResult>", c.key, c.id)
			case query.Get("uploadId") != c.id || s3test.Key(r) != c.key:
				next(w, r)
			case c.status == http.StatusOK:
				fmt.Fprint(w, "<ListPartsResult/>")
			default:
				s3test.Refuse(w, c.status, c.code, "")
			}
		})
		got, err := open(t, fake.Server, Config{}).OpenUploads(t.Context())
		if err != nil || len(got) != c.want {
			t.Errorf("%s: got %q and %v, want %d uploads", name, got, err, c.want)
		}
	}
}
