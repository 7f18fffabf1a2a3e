package awsconfig

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials/ssocreds"
	"github.com/aws/aws-sdk-go-v2/service/sso"
	"github.com/aws/aws-sdk-go-v2/service/ssooidc"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// mockAWS is the metadata, container, STS and SSO services on loopback. An access key ID says
// how it was obtained.
type mockAWS struct {
	url                           string
	metadataRequests, stsRequests atomic.Int64
	shortLived, expired, down     atomic.Bool
}

func startMockAWS(t *testing.T) *mockAWS {
	mock, home := new(mockAWS), t.TempDir()
	server := httptest.NewServer(mock)
	t.Cleanup(server.Close)
	mock.url = server.URL
	for _, name := range []string{"EC2_METADATA_SERVICE_ENDPOINT", "ENDPOINT_URL_STS", "ENDPOINT_URL_SSO", "ENDPOINT_URL_SSO_OIDC"} {
		t.Setenv("AWS_"+name, mock.url)
	}
	for _, name := range []string{"HOME", "USERPROFILE", "TMPDIR"} {
		t.Setenv(name, home)
	}
	return mock
}

func (m *mockAWS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	expires := time.Now().UTC().Add(time.Hour)
	if m.shortLived.Load() {
		expires = time.Now().UTC().Add(30 * time.Second)
	}
	if m.expired.Load() {
		expires = time.Now().UTC().Add(-time.Second)
	}
	if m.down.Load() {
		http.Error(w, "down", http.StatusBadRequest) // which the SDK does not retry
		return
	}
	if strings.HasPrefix(r.URL.Path, "/latest/") {
		m.metadataRequests.Add(1)
	}
	switch r.URL.Path {
	case "/latest/api/token", "/latest/meta-data/iam/security-credentials/":
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
		fmt.Fprint(w, "instance")
	case "/latest/meta-data/iam/security-credentials/instance", "/container":
		fmt.Fprintf(w, `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "secret", "Expiration": %q}`, path.Base(r.URL.Path), expires.Format(time.RFC3339))
	case "/token":
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "renewable") {
			fmt.Fprint(w, `{"accessToken": "refreshed", "expiresIn": 3600}`)
		}
	case "/federation/credentials":
		fmt.Fprintf(w, `{"roleCredentials": {"accessKeyId": "sso-%s", "secretAccessKey": "secret", "expiration": %d}}`, r.Header.Get("X-Amz-Sso_bearer_token"), expires.UnixMilli())
	default:
		m.stsRequests.Add(1)
		_, scope, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		signer, _, _ := strings.Cut(scope, "/")
		fmt.Fprintf(w, `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%[1]s-%[2]s</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>
			<SessionToken>session</SessionToken><Expiration>%[3]s</Expiration></Credentials></%[1]sResult></%[1]sResponse>`,
			r.FormValue("Action"), signer+r.FormValue("WebIdentityToken"), expires.Format(time.RFC3339))
	}
}

func writeFile(t *testing.T, name, text string) {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

func TestRoleIsRenewedBeforeItExpires(t *testing.T) {
	mock := setEnvironment(t, "PROFILE=role")
	s, err := Load(t.Context(), Options{Endpoint: mock.url})
	for i, want := range []int64{1, 2, 2} {
		mock.shortLived.Store(i == 0)
		if got := describe(s, err); !strings.Contains(got, "AssumeRole-id") || mock.stsRequests.Load() != want {
			t.Errorf("%q after %d requests, want %d", got, mock.stsRequests.Load(), want)
		}
	}
}

func TestFailedRenewalYieldsNoExpiredCredentials(t *testing.T) {
	for _, test := range []struct {
		name, env    string
		instanceRole bool
		wantError    bool
	}{
		{"assumed role", "PROFILE=role", false, true},
		{"web identity", "WEB_IDENTITY_TOKEN_FILE=TOKENFILE ROLE_ARN=arn:aws:iam::1:role/web", false, true},
		{"instance role", "", true, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			mock := setEnvironment(t, test.env)
			mock.expired.Store(true)
			s, err := Load(t.Context(), Options{Endpoint: mock.url, InstanceRole: test.instanceRole})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := s.Credentials.RetrieveWithCredContext(nil); err != nil {
				t.Fatal(err)
			}

			mock.down.Store(true)
			if _, err := s.Credentials.RetrieveWithCredContext(nil); (err != nil) != test.wantError {
				t.Errorf("while the service is down: got the error %v, want one: %v", err, test.wantError)
			}

			mock.down.Store(false)
			mock.expired.Store(false)
			if _, err := s.Credentials.RetrieveWithCredContext(nil); err != nil {
				t.Errorf("once the service is back: %v", err)
			}
		})
	}
}

func TestExpiredSSOTokenIsRefreshed(t *testing.T) {
	mock := setEnvironment(t, "PROFILE=sso")
	cache, err := ssocreds.StandardCachedTokenFilepath("work")
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, cache, `{"accessToken": "stale", "expiresAt": "2001-01-01T00:00:00Z", "refreshToken": "renewable", "clientId": "c", "clientSecret": "s"}`)
	if got := describe(Load(t.Context(), Options{Endpoint: mock.url})); !strings.Contains(got, ",sso-refreshed,") {
		t.Error(got)
	}
}

func TestCredentialProcess(t *testing.T) {
	mock, dir := setEnvironment(t, ""), t.TempDir()
	for _, name := range []string{"keys", "my keys"} {
		writeFile(t, filepath.Join(dir, name), "#!/bin/sh\n"+`printf '{"Version": 1, "AccessKeyId": "<%s>", "SecretAccessKey": "s"}' "$1"`)
	}
	for command, want := range map[string]string{
		`DIR/keys`: "<>", `DIR/keys "a b"`: "<a b>", `"DIR/keys a"`: "<a>",
		`"DIR/my keys"`: "<>", `"DIR/my keys" a`: "<a>", `"DIR/my keys" "a b"`: "<a b>",
		`echo hunter2`: "not the expected JSON", `false`: "exit status 1",
	} {
		setFile(t, "AWS_CONFIG_FILE", "[default]\r\ncredential_process = "+strings.Replace(command, "DIR", dir, 1)+"\r\n")
		if got := describe(Load(t.Context(), Options{Endpoint: mock.url})); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

func TestCredentialProcessRunsOnceForEachRenewal(t *testing.T) {
	mock, dir := setEnvironment(t, ""), t.TempDir()
	program, runs := filepath.Join(dir, "keys"), filepath.Join(dir, "runs")
	due := time.Now().UTC().Add(30 * time.Second).Format(time.RFC3339)
	writeFile(t, program, "#!/bin/sh\necho >>"+runs+"\n"+
		`echo '{"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "s", "Expiration": "`+due+`"}'`)
	setFile(t, "AWS_CONFIG_FILE", "[default]\ncredential_process = "+program+"\n")

	description := describe(Load(t.Context(), Options{Endpoint: mock.url}))
	lines, err := os.ReadFile(runs)
	if err != nil || len(lines) != 1 {
		t.Errorf("got %d runs (%v) and %q, want one run", len(lines), err, description)
	}
}

func TestTokensDoNotGoToTheS3Server(t *testing.T) {
	mock := setEnvironment(t, "WEB_IDENTITY_TOKEN_FILE=TOKENFILE")
	server := mock.url + "/s3"
	portal, oidc, tokens := sso.Options{BaseEndpoint: &server}, ssooidc.Options{BaseEndpoint: &server}, sts.Options{BaseEndpoint: &server}
	p := new(profile)
	p.setTokenEndpoint(sso.ServiceID, &portal)
	p.setTokenEndpoint(ssooidc.ServiceID, &oidc)
	p.setTokenEndpoint(sts.ServiceID, &tokens)
	for i, got := range []*string{portal.BaseEndpoint, oidc.BaseEndpoint, tokens.BaseEndpoint} {
		if *got != mock.url {
			t.Errorf("service %d is at %s", i, *got)
		}
	}
}
