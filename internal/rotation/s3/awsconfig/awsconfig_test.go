package awsconfig

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const testConfig = `[default]
region = default-region
[profile nested]
services = local
endpoint_url = general
[services local]
s3 =
  endpoint_url = specific
[profile role]
role_arn = arn
[profile process]
credential_process = print keys
`

const testKeys = "\ufeff[nested]\r\nAWS_ACCESS_KEY_ID = id # old\r\naws_secret_access_key=a#b;c\r\n"

func setFile(t *testing.T, variable, text string) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(variable, path)
}

func setEnvironment(t *testing.T, settings string) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	setFile(t, "AWS_CONFIG_FILE", testConfig)
	setFile(t, "AWS_SHARED_CREDENTIALS_FILE", testKeys)
	for setting := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(setting, "=")
		t.Setenv("AWS_"+name, value)
	}
}

// describe never retrieves credentials, which would contact a service.
func describe(s *Settings, err error) string {
	if err != nil {
		return err.Error()
	}
	if static, ok := s.Credentials.(*credentials.Static); ok {
		return strings.Join([]string{s.Endpoint, s.Region, static.AccessKeyID, static.SecretAccessKey, static.SessionToken}, ",")
	}
	return fmt.Sprintf("%T", s.Credentials)
}

func TestPrecedence(t *testing.T) {
	for _, c := range []struct {
		env     string
		options Options
		want    string
	}{
		{"", Options{}, "no S3 credentials"},
		{"", Options{InstanceRole: true}, "IAM"},
		{"WEB_IDENTITY_TOKEN_FILE=token", Options{}, "IAM"},
		{"ACCESS_KEY_ID=i", Options{}, "set AWS_SECRET_ACCESS_KEY too"},
		{"ACCESS_KEY_ID=i SECRET_ACCESS_KEY=s SESSION_TOKEN=t ENDPOINT_URL=e", Options{}, "e,default-region,i,s,t"},
		{"PROFILE=nested", Options{}, "specific,,id,a#b;c,"},
		{"PROFILE=nested ENDPOINT_URL=e ENDPOINT_URL_S3=e3 DEFAULT_REGION=d REGION=r", Options{}, "e3,r,id"},
		{"PROFILE=nested ENDPOINT_URL=e REGION=r", Options{Endpoint: "flag", Region: "here"}, "flag,here,id"},
		{"PROFILE=process", Options{}, "FileAWSCredentials"},
		{"PROFILE=role", Options{}, "export-credentials"},
		{"PROFILE=typo", Options{}, `no profile "typo"`},
	} {
		setEnvironment(t, c.env)
		if got := describe(Load(c.options)); !strings.Contains(got, c.want) {
			t.Errorf("%s, %+v: got %q, want %q", c.env, c.options, got, c.want)
		}
	}
}

func TestSyntaxErrorShowsNoSecret(t *testing.T) {
	setEnvironment(t, "")
	setFile(t, "AWS_SHARED_CREDENTIALS_FILE", "[default]\naws_secret_access_key hunter2\n")
	if got := describe(Load(Options{})); !strings.Contains(got, "NAME = VALUE") || strings.Contains(got, "hunter2") {
		t.Error(got)
	}
}

func TestCABundle(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	setEnvironment(t, "PROFILE=nested")
	setFile(t, "AWS_CA_BUNDLE", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	s, err := Load(Options{})
	if err != nil {
		t.Fatal(err)
	}
	response, err := (&http.Client{Transport: s.Transport}).Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	setFile(t, "AWS_CA_BUNDLE", "text")
	if got := describe(Load(Options{})); !strings.Contains(got, "no PEM certificate") {
		t.Error(got)
	}
}
