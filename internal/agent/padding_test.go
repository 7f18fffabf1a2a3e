package agent

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/tae/tae/taetest"
)

func TestDroppedPaddingDrawsAWarning(t *testing.T) {
	a := newAgent(t, taetest.NewCluster(t, 3, 2), Config{})
	fieldsOf := func(item string) string { return strings.Trim(item, "{}") }
	vault, own := withVault(t, a), fieldsOf(ownValue(t, a))
	a.cfg.VaultEncrypts = true
	old := fieldsOf(vaultValue("m", ""))
	const other = `"padding_scheme":"pkcs1v15"`

	for _, c := range []struct {
		op, fields string
		warns      bool
	}{
		{"encrypt", `"plaintext":"",` + other, true},
		{"encrypt", other + `,"batch_input":[{"plaintext":""},{"plaintext":""}]`, true},
		{"encrypt", `"batch_input":[{"plaintext":""},{"plaintext":"",` + other + `}]`, true},
		{"decrypt", old + "," + other, true},
		{"rewrap", old + `,"encrypt_padding_scheme":"pkcs1v15"`, true},
		{"datakey/wrapped", other, true},
		{"encrypt", `"plaintext":"","padding_scheme":"oaep"`, false},
		{"encrypt", `"plaintext":"","padding_scheme":null`, false},
		{"decrypt", own + "," + other, false}, // it does not go to Vault
	} {
		code, response := ask(a, "POST", "/v1/transit/"+c.op+"/default", "{"+c.fields+"}")
		want := "<nil>"
		if c.warns {
			want = "[" + paddingWarning + "]"
		}
		if got := fmt.Sprint(response["warnings"]); code != http.StatusOK || got != want {
			t.Errorf("%s %s: got %d and the warnings %s, want %s", c.op, c.fields, code, got, want)
		}
	}

	// What the agent has had Vault encrypt so far has the default padding.
	vault.replace(func(w http.ResponseWriter, r *http.Request) {
		var body strings.Builder
		if err := r.Write(&body); err != nil || strings.Contains(body.String(), "padding") {
			t.Errorf("Vault got %s, %v; want no padding", &body, err)
		}
		fmt.Fprint(w, `{"data":{"batch_results":[{"plaintext":"bQ=="}]}}`)
	})
	if code, response := ask(a, "POST", "/v1/transit/decrypt/default", "{"+old+","+other+"}"); code != http.StatusOK {
		t.Errorf("got %d, %v", code, response)
	}
}
