package agent

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/taetest"
)

func selfSigned(t *testing.T, lifetime time.Duration) (certFile, keyFile string) {
	t.Helper()
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "agent"}, IPAddresses: []net.IP{{127, 0, 0, 1}},
		NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: time.Now().Add(lifetime)}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	certFile, keyFile = filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	if err := errors.Join(certErr, keyErr,
		os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600)); err != nil {
		t.Fatal(err)
	}
	return certFile, keyFile
}

func TestTLS(t *testing.T) {
	secure, err := LoadTLS(selfSigned(t, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	s := startTLS(t, taetest.NewCluster(t, 3, 2), Config{}, secure)
	checkHTTPS(t, s.url, secure, map[string]int{s.token: 200, "wrong": 403})
}

func TestInvalidTLSFiles(t *testing.T) {
	cert, key := selfSigned(t, time.Hour)
	oldCert, oldKey := selfSigned(t, -time.Hour)
	for want, files := range map[string][2]string{"expired": {oldCert, oldKey}, "does not match": {cert, oldKey}, "switched": {key, cert}, "TLS key": {cert, key + "x"}} {
		if _, err := LoadTLS(files[0], files[1]); !errors.Is(err, config.ErrConfig) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestReplaceCredentials(t *testing.T) {
	first, err1 := LoadTLS(selfSigned(t, time.Hour))
	second, err2 := LoadTLS(selfSigned(t, time.Hour))
	token, err3 := LoadToken(filepath.Join(t.TempDir(), "token"))
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	s := startTLS(t, taetest.NewCluster(t, 3, 2), Config{}, first)
	s.agent.SetTLS(second)
	s.agent.SetToken(token)
	checkHTTPS(t, s.url, second, map[string]int{string(token.Expose()): 200, s.token: 403})
}

// checkHTTPS requires the certificate of secure, and a status for each token.
func checkHTTPS(t *testing.T, url string, secure *tls.Config, statuses map[string]int) {
	roots := x509.NewCertPool()
	roots.AddCert(secure.Certificates[0].Leaf)
	https := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	for token, want := range statuses {
		req, _ := http.NewRequest("POST", url+"/v1/transit/encrypt/default", strings.NewReader(smallItem))
		req.Header.Set("X-Vault-Token", token)
		resp, err := https.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if resp.Body.Close(); resp.StatusCode != want {
			t.Errorf("status %d, want %d", resp.StatusCode, want)
		}
	}
	if c := new(caller); withCaller(t.Context(), tls.Server(c, secure)).Value(callerKey{}) != c {
		t.Error("an authenticated TLS connection could be evicted")
	}
}
