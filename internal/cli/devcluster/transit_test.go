package devcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/secret"
)

// checkError requires an error that contains want, or none if want is empty.
func checkError(t *testing.T, input any, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%v: got the error %v, want %q", input, err, want)
	}
}

func TestTransitOptions(t *testing.T) {
	for _, c := range []struct{ addr, token, want string }{
		{"127.0.0.1:0", "root", ""},
		{"[::1]:8200", "two words", ""},
		{"0.0.0.0:8200", "root", ""},
		{"", "root", "HOST:PORT"},
		{":8200", "root", "HOST:PORT"},
		{"8200", "root", "HOST:PORT"},
		{"127.0.0.1:", "root", "HOST:PORT"},
		{"http://127.0.0.1:8200", "root", "HOST:PORT"},
		{"127.0.0.1:0", "", TokenVariable},
		{"127.0.0.1:0", "root\r", "line breaks"},
		{"127.0.0.1:0", strings.Repeat("x", maxToken+1), "at most"},
	} {
		checkError(t, c, TransitOptions{Addr: c.addr, Token: secret.New([]byte(c.token))}.check(), c.want)
	}
}

func TestWhyDenied(t *testing.T) {
	const order = "/v1/transit/keys/a/rotate"
	for _, c := range []struct {
		path   string
		header http.Header
		served bool
	}{
		{order, http.Header{"X-Vault-Token": {"root"}}, true},
		{order, http.Header{"Authorization": {"Bearer root"}}, true},
		{order, nil, false},
		{order, http.Header{"X-Vault-Token": {"roo"}}, false},
		{order, http.Header{"X-Vault-Token": {"other"}, "Authorization": {"Bearer root"}}, false},
		{order, http.Header{"X-Vault-Token": {"root"}, "Origin": {"null"}}, false},
		{order, http.Header{"X-Vault-Token": {"root"}, "Sec-Fetch-Site": {"same-origin"}}, false},
		{"/v1/sys/health?standbyok=true", nil, true},
		{"/v1/sys/seal-status", nil, true},
		{"/v1/sys/init", nil, true},
		{"/v1/sys/leader", nil, true},
		{"/v1/sys/health", http.Header{"Origin": {"null"}}, false},
		{"/v1/sys/health/../../transit/keys/a", nil, false},
		{"/v1/sys/mounts", nil, false},
	} {
		r := httptest.NewRequest(http.MethodPost, "http://vault:8200"+c.path, nil)
		r.Header = c.header
		if why := whyDenied(r, secret.New([]byte("root"))); (why == "") != c.served {
			t.Errorf("%+v: got the denial %q", c, why)
		}
	}
}

func TestFieldsOfNewKey(t *testing.T) {
	for body, want := range map[string]string{
		"":             "",
		"null":         "",
		"\ufeff{}\r\n": "",
		`{"type":"aes256-gcm96","derived":true,"name":[1]}`: "",
		`{"type":null,"exportable":"False"}`:                "",
		`{"type":"ed25519"}`:                                "leave out type",
		`{"exportable":true}`:                               "datakey",
		`{"allow_plaintext_backup":"1"}`:                    "datakey",
		`{"convergent_encryption":"yes"}`:                   "encrypted column",
		`{} {"exportable":true}`:                            "one JSON object",
		`exportable=true`:                                   "one JSON object",
		`[]`:                                                "one JSON object",
	} {
		f, err := readFields(strings.NewReader(body))
		if err == nil {
			err = f.checkNewKey()
		}
		checkError(t, body, err, want)
	}
}

func TestFieldsOfKeySettings(t *testing.T) {
	for _, c := range []struct {
		body  string
		first uint16
		want  string
	}{
		{`{"deletion_allowed":true,"min_decryption_version":null}`, 0, ""},
		{`{"min_decryption_version":2,"min_encryption_version":0,"auto_rotate_period":"0s"}`, 2, ""},
		{`{"min_decryption_version":"3"}`, 3, ""},
		{`{"min_decryption_version":0}`, 1, ""},
		{`{"min_decryption_version":"+2","auto_rotate_period":"0d","exportable":""}`, 2, ""},
		{`{"min_decryption_version":-1}`, 0, "whole number"},
		{`{"min_decryption_version":65537}`, 0, "whole number"},
		{`{"min_decryption_version":2,"exportable":true}`, 0, "exportable"},
		{`{"min_encryption_version":2}`, 0, "min_encryption_version"},
		{`{"auto_rotate_period":"24h"}`, 0, "call rotate"},
	} {
		f, err := readFields(strings.NewReader(c.body))
		checkError(t, c.body, err, "")
		first, err := f.keySettings()
		checkError(t, c.body, err, c.want)
		if first != c.first {
			t.Errorf("%s: got the first epoch %d, want %d", c.body, first, c.first)
		}
	}
}

// No body counts as a fault of the server, which clients would retry.
func FuzzOrderFields(f *testing.F) {
	f.Add([]byte(`{"min_decryption_version":"2","type":"tae1","exportable":false,"auto_rotate_period":"0s"}`))
	f.Add([]byte("\xff\xfe{\x00}\x00"))
	f.Fuzz(func(t *testing.T, body []byte) {
		read, readErr := readFields(bytes.NewReader(body))
		first, settingsErr := read.keySettings()
		for _, err := range []error{readErr, settingsErr, read.checkNewKey()} {
			if _, refused := errors.AsType[refusal](err); err != nil && !refused {
				t.Errorf("got %v, want a refusal", err)
			}
		}
		if first != 0 && (settingsErr != nil || read["min_decryption_version"] == "") {
			t.Errorf("%q closes the epochs before %d", body, first)
		}
	})
}

// Ctrl-C while the agent starts is no failure of the agent.
func TestTransitStoppedBeforeReady(t *testing.T) {
	c := &Cluster{o: Options{Dir: t.TempDir(), Log: t.Output()}}
	silentAgent := filepath.Join(c.o.Dir, "tae-client")
	if err := errors.Join(os.Mkdir(c.dir(1), 0o700), os.WriteFile(silentAgent, []byte("#!/bin/sh\nread line\n"), 0o700)); err != nil {
		t.Fatal(err)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()

	transit := &Transit{clientProgram: silentAgent}
	if err := transit.Serve(stopped, c, func() { t.Error("ready without an agent") }); err != nil {
		t.Error(err)
	}
}
