package s3store

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/s3test"
)

// commitSizes has a size for each method that commits an upload.
var commitSizes = map[string]int{http.MethodPut: 10, http.MethodPost: minPartSize}

// The application writes at the last moment. The control, without If-Match, loses that write.
func TestConcurrentWriteSurvives(t *testing.T) {
	for method, size := range commitSizes {
		for _, c := range []struct {
			written []byte // nil deletes
			control bool
		}{{[]byte("newer"), false}, {nil, false}, {[]byte("newer"), true}} {
			fake := s3test.StartFake(t)
			fake.Set("k", randomBytes(size), nil)
			fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
				if r.Method == method && s3test.Key(r) == "k" && !r.URL.Query().Has("uploads") {
					fake.Set("k", c.written, nil)
				}
				next(w, r)
			})
			err := appendMark(t.Context(), open(t, fake.Server, Config{Unconditional: c.control}), "k")
			lost := string(fake.Objects()["k"].Data) != string(c.written)
			if lost != c.control || (err == client.ErrChanged) == c.control || fake.OpenUploads() != 0 {
				t.Errorf("%s, %+v: lost %v, error %v, %d open uploads", method, c, lost, err, fake.OpenUploads())
			}
		}
	}
}

func TestServerThatIgnoresIfMatchIsRefused(t *testing.T) {
	for method, size := range commitSizes {
		fake, data := s3test.StartFake(t), randomBytes(size)
		fake.Set("k", data, nil)
		fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			if r.Method == method {
				r.Header.Del("If-Match")
			}
			next(w, r)
		})
		wantError(t, appendMark(t.Context(), open(t, fake.Server, Config{}), "k"), "does not enforce If-Match")
		if wantData(t, fake.Get(t, "k"), data, ""); len(fake.Objects()) != 1 {
			t.Error("the probe was left behind")
		}
		s := open(t, fake.Server, Config{Unconditional: true})
		wantError(t, appendMark(t.Context(), s, "k", func() { fake.Set("k", []byte("newer"), nil) }), "changed meanwhile")
		wantError(t, appendMark(t.Context(), s, "k"), "")
		wantData(t, fake.Get(t, "k"), nil, "newer!")
	}
}

func TestMultipartUploadIsAborted(t *testing.T) {
	fake, data := s3test.StartFake(t), randomBytes(minPartSize)
	fake.Set("k", data, nil)
	s := open(t, fake.Server, Config{})
	ctx, cancel := context.WithCancel(t.Context())
	wantError(t, appendMark(ctx, s, "k", cancel), "canceled")
	wantError(t, appendMark(t.Context(), s, "k", func() { fake.Set("k", data, http.Header{"X-Amz-Meta-New": {"1"}}) }), "changed meanwhile")
	if wantData(t, fake.Get(t, "k"), data, ""); fake.OpenUploads() != 0 {
		t.Error("an upload was left open")
	}
}

const sharedACL = `<AccessControlPolicy><Owner><ID>o</ID></Owner><AccessControlList>
<Grant><Grantee><ID>o</ID></Grantee><Permission>FULL_CONTROL</Permission></Grant>
<Grant><Grantee><URI>group</URI></Grantee><Permission>READ_ACP</Permission></Grant>
<Grant><Grantee><ID>p</ID></Grantee><Permission>READ_ACP</Permission></Grant></AccessControlList></AccessControlPolicy>`

func TestAttributesAreKept(t *testing.T) {
	for _, size := range commitSizes {
		fake := s3test.StartFake(t)
		want := http.Header{
			"Content-Type": {"a/b"}, "Content-Encoding": {"gzip"}, "Expires": {"0"}, "X-Amz-Storage-Class": {"GLACIER_IR"},
			"X-Amz-Meta-Name": {"=?UTF-8?B?w6k=?="}, "X-Amz-Meta-Content-Type": {"c/d"},
			encryptionHeader: {"aws:kms"}, encryptionHeader + "-Aws-Kms-Key-Id": {"key"}, encryptionHeader + "-Bucket-Key-Enabled": {"true"},
		}
		fake.Set("k", randomBytes(size), want.Clone())
		fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			switch r.URL.RawQuery {
			case "acl=":
				fmt.Fprint(w, sharedACL)
			case "tagging=":
				fmt.Fprint(w, "<Tagging><TagSet><Tag><Key>é</Key><Value>a b+c</Value></Tag></TagSet></Tagging>")
			default:
				next(w, r)
			}
		})
		wantError(t, appendMark(t.Context(), open(t, fake.Server, Config{}), "k"), "")
		want.Set("X-Amz-Tagging", "%C3%A9=a%20b%2Bc")
		want.Set("X-Amz-Grant-Full-Control", `id="o"`)
		want.Set("X-Amz-Grant-Read-Acp", `id="p", uri="group"`)
		for name := range want {
			if got := fake.Objects()["k"].Header.Get(name); got != want.Get(name) {
				t.Errorf("%d bytes: %s is %q, want %q", size, name, got, want.Get(name))
			}
		}
	}
}

func TestObjectsThatMustStay(t *testing.T) {
	for _, c := range []struct {
		header              http.Header
		query               string // of the request that gets the following response
		status              int
		code, message, want string
	}{
		{header: http.Header{"X-Amz-Object-Lock-Retain-Until-Date": {"2999-01-01T00:00:00.000Z"}}, want: "locked until"},
		{header: http.Header{"X-Amz-Object-Lock-Retain-Until-Date": {"2001-01-01T00:00:00Z"}}},
		{header: http.Header{"X-Amz-Object-Lock-Legal-Hold": {"ON"}}, want: "legal hold"},
		{header: http.Header{"X-Amz-Missing-Meta": {"1"}}, want: "cannot carry"},
		{status: 403, code: "InvalidObjectState", want: "archived; restore it"},
		{status: 400, code: "InvalidRequest", message: "stored using a form of Server Side Encryption", want: "SSE-C"},
		{status: 404, code: "NoSuchKey", want: "listed but cannot be read"},
		{status: 404, want: "404 Not Found"},
		{status: 206, want: "Content-Range"},
		{query: "tagging=", status: 403, code: "AccessDenied", want: "s3:GetObjectTagging"},
		{query: "acl=", status: 403, code: "AccessDenied", want: "s3:GetObjectAcl"},
		{query: "acl=", status: 200, want: "does not accept with an upload"},
	} {
		fake := s3test.StartFake(t)
		fake.Set("k", []byte("old"), c.header)
		fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			switch {
			case c.status == 0 || s3test.Key(r) != "k" || r.URL.RawQuery != c.query:
				next(w, r)
			case c.status == http.StatusOK:
				fmt.Fprint(w, sharedACL)
			default:
				s3test.Refuse(w, c.status, c.code, c.message)
			}
		})
		wantError(t, appendMark(t.Context(), open(t, fake.Server, Config{}), "k"), c.want)
		if objects := fake.Objects(); (string(objects["k"].Data) == "old") != (c.want != "") || len(objects) != 1 {
			t.Errorf("%s: the bucket holds %v", c.want, objects)
		}
		if strings.HasPrefix(c.query, "acl") {
			wantError(t, appendMark(t.Context(), open(t, fake.Server, Config{NoACL: true}), "k"), "")
		}
	}
}

func TestBlankKeys(t *testing.T) {
	fake := s3test.StartFake(t)
	for key, size := range map[string]int{" ": 1, "\t\n": 1, "\u00a0": minPartSize} {
		data := randomBytes(size)
		fake.Set(key, data, nil)
		wantError(t, appendMark(t.Context(), open(t, fake.Server, Config{}), key), "")
		wantData(t, fake.Objects()[key].Data, data, "!")
	}
}

func TestCompletionMayFailWithStatus200(t *testing.T) {
	fake := s3test.StartFake(t)
	fake.Set("k", randomBytes(minPartSize), nil)
	fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") && s3test.Key(r) == "k" {
			fake.Set("k", []byte("newer"), nil)
			s3test.Refuse(w, http.StatusOK, "PreconditionFailed", "")
		} else {
			next(w, r)
		}
	})
	wantError(t, appendMark(t.Context(), open(t, fake.Server, Config{}), "k"), "changed meanwhile")
}
