// Package s3test provides S3 servers on loopback to tests: SeaweedFS, and a fake for the
// faults and features that SeaweedFS does not have.
package s3test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/tae/tae/internal/testing/must"
)

// The settings of every server.
const (
	Bucket    = "bucket"
	Region    = "us-east-1"
	AccessKey = "test-access-key"
	SecretKey = "test-secret-key"
)

// Credentials returns the static credentials of every server.
func Credentials() *credentials.Credentials { return credentials.NewStaticV4(AccessKey, SecretKey, "") }

// IsolateEnvironment replaces the AWS settings of this process and its children, so that no
// test uses the developer's account or reaches a service beyond loopback.
func IsolateEnvironment() {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			os.Unsetenv(name)
		}
	}
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": AccessKey, "AWS_SECRET_ACCESS_KEY": SecretKey, "AWS_REGION": Region,
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	} {
		os.Setenv(name, value)
	}
	nowhere := httptest.NewServer(http.NotFoundHandler()) // runs until the process ends
	for _, name := range []string{"ENDPOINT_URL", "ENDPOINT_URL_STS", "ENDPOINT_URL_SSO", "ENDPOINT_URL_SSO_OIDC", "EC2_METADATA_SERVICE_ENDPOINT", "CONTAINER_CREDENTIALS_FULL_URI"} {
		os.Setenv("AWS_"+name, nowhere.URL)
	}
}

// A Server has one Bucket. Its client stands for an application.
type Server struct {
	Endpoint string
	API      *minio.Core
}

func connect(t testing.TB, addr string) Server {
	api, err := minio.NewCore(addr, &minio.Options{Creds: Credentials(), Region: Region, MaxRetries: 30})
	must.Succeed(t, err)
	return Server{"http://" + addr, api}
}

// Put stores an object. It may be called from any goroutine.
func (s Server) Put(t testing.TB, key string, data []byte, options minio.PutObjectOptions) {
	t.Helper()
	options.DisableContentSha256, options.SendContentMd5, options.DisableMultipart = true, true, true
	if _, err := s.API.Client.PutObject(t.Context(), Bucket, key, bytes.NewReader(data), int64(len(data)), options); err != nil {
		t.Errorf("put %q: %v", key, err)
	}
}

// Get reads an object. It may be called from any goroutine.
func (s Server) Get(t testing.TB, key string) (data []byte) {
	t.Helper()
	body, info, _, err := s.API.GetObject(t.Context(), Bucket, key, minio.GetObjectOptions{})
	if err == nil {
		defer body.Close()
		data = make([]byte, info.Size)
		_, err = io.ReadFull(body, data)
	}
	if err != nil {
		t.Errorf("get %q: %v", key, err)
	}
	return data
}
