package agent

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/internal/base/vaultapi"
	"github.com/tae/tae/taetest"
)

func TestKeyType(t *testing.T) {
	c := taetest.NewCluster(t, 3, 2)
	for configured, want := range map[string]string{"": "tae1", "aes256-gcm96": "aes256-gcm96"} {
		a := newAgent(t, c, Config{KeyType: configured})
		for _, method := range []string{"GET", "POST"} {
			if _, key := ask(a, method, "/v1/transit/keys/default", "{}"); dataField(key, "type") != want || dataField(key, "tae_suite") != "tae1" {
				t.Errorf("%s: got %v, want type %s", method, key, want)
			}
		}
	}
	if _, err := New(Config{Client: c.Client("app"), KeyType: "ed25519"}); err == nil {
		t.Error("accepted a type that signs")
	}
}

func TestKeyConfigChangesNothing(t *testing.T) {
	a := newAgent(t, taetest.NewCluster(t, 3, 2), Config{})
	for _, c := range []struct {
		key, body string
		status    int
		text      string
	}{
		{"default", `{"min_decryption_version": 1, "exportable": "false", "deletion_allowed": null, "note": 7}`, 200, "latest_version"},
		{"default", `{"min_decryption_version": 0, "auto_rotate_period": "0s", "exportable": "False"}`, 200, "latest_version"},
		{"default", `{"min_decryption_version": "0x1", "min_encryption_version": "", "deletion_allowed": 0}`, 200, "latest_version"},
		{"default", ``, 200, "latest_version"},
		{"default", "\ufeff{}\r\n", 200, "latest_version"},
		{"default", `{"min_decryption_version":-1}`, 405, "min_decryption_version is 1"},
		{"default", `{"auto_rotate_period":"never"}`, 405, "auto_rotate_period is 0"},
		{"default", `{"min_decryption_version":2}`, 405, "min_decryption_version is 1"},
		{"default", `{"min_encryption_version":1}`, 405, "min_encryption_version is 0"},
		{"default", `{"deletion_allowed":true}`, 405, "deletion_allowed is false"},
		{"default", `{"exportable":1}`, 405, "exportable is false"},
		{"default", `{"allow_plaintext_backup":"true"}`, 405, "allow_plaintext_backup is false"},
		{"default", `{"auto_rotate_period":"720h"}`, 405, "auto_rotate_period is 0"},
		{"default", `[`, 405, "tae-node keyset"},
		{"absent", `{}`, 405, "tae-node keyset"},
	} {
		if code, v := ask(a, "POST", "/v1/transit/keys/"+c.key+"/config", c.body); code != c.status || !strings.Contains(fmt.Sprint(v), c.text) {
			t.Errorf("%s: got %d %v, want %d and %q", c.body, code, v, c.status, c.text)
		}
	}
}

func TestSettingsOfRotatedKeyAreComparedByValue(t *testing.T) {
	k := key{MinDecrypt: 2, AutoRotate: 30 * 24 * 60 * 60}
	for setting, unchanged := range map[string]bool{
		"auto_rotate_period=2592000": true,
		"auto_rotate_period=720h":    true,
		"auto_rotate_period=30d":     true,
		"auto_rotate_period=721h":    false,
		"auto_rotate_period=":        false,
		"min_decryption_version=2":   true,
		"min_decryption_version=0":   false,
	} {
		name, value, _ := strings.Cut(setting, "=")
		if err := k.checkUnchanged(vaultapi.Fields{name: value}); (err == nil) != unchanged {
			t.Errorf("%s: got %v", setting, err)
		}
	}
}
