package transit_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/transit"
	"github.com/tae/tae/internal/agent"
	"github.com/tae/tae/taetest"
)

// fields are those of the agent's requests and answers.
type fields struct {
	Plaintext      *[]byte `json:"plaintext,omitempty"`
	Ciphertext     string  `json:"ciphertext,omitempty"`
	Context        []byte  `json:"context,omitempty"`
	AssociatedData []byte  `json:"associated_data,omitempty"`
}

func post(t *testing.T, h http.Handler, op string, request fields) fields {
	t.Helper()
	body, err := json.Marshal(request)
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("POST", "http://127.0.0.1/v1/transit/"+op+"/default", bytes.NewReader(body)))
	var answer struct{ Data fields }
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || w.Code != http.StatusOK {
		t.Fatalf("%s: %d %.200s", op, w.Code, w.Body)
	}
	return answer.Data
}

func TestValuesAreSharedWithTheAgent(t *testing.T) {
	c := taetest.NewCluster(t, 3, 2)
	c.Rotate("default") // the version in the text is then not the first
	a, err := agent.New(agent.Config{Client: c.Client("app")})
	if err != nil {
		t.Fatal(err)
	}
	h, k, ctx := a.Handler(nil, true), c.Client("app").Keyset("default"), t.Context()
	eu, row := []byte("eu"), []byte("row")
	bindings := []transit.Binding{{}, {Context: eu}, {AssociatedData: eu}, {Context: eu, AssociatedData: row}}
	for _, size := range []int{0, 20, client.MaxMessage + 1} {
		plaintext := bytes.Repeat([]byte{7}, size)
		for i, b := range bindings {
			ours, err := transit.Encrypt(ctx, k, plaintext, b)
			if err != nil {
				t.Fatal(err)
			}
			got := post(t, h, "decrypt", fields{Ciphertext: ours, Context: b.Context, AssociatedData: b.AssociatedData})
			if !bytes.Equal(*got.Plaintext, plaintext) {
				t.Errorf("%d bytes, binding %d: the agent read another plaintext", size, i)
			}
			theirs := post(t, h, "encrypt", fields{Plaintext: &plaintext, Context: b.Context, AssociatedData: b.AssociatedData}).Ciphertext
			for j, tried := range bindings {
				got, err := transit.Decrypt(ctx, k, theirs, tried)
				if i == j && (err != nil || !bytes.Equal(got, plaintext)) || i != j && (got != nil || !errors.Is(err, client.ErrAuthentication)) {
					t.Errorf("%d bytes under binding %d, opened with %d: %d bytes, %v", size, i, j, len(got), err)
				}
			}
		}
	}
	for text, want := range map[string]error{
		"":              client.ErrNotObject,
		"vault:v1:!":    client.ErrNotObject,
		"vault:v1:AAAA": client.ErrNotObject,
		"vault:v1:" + base64.StdEncoding.EncodeToString(make([]byte, 40)): transit.ErrVaultCiphertext,
	} {
		if _, err := transit.Decrypt(ctx, k, text, transit.Binding{}); !errors.Is(err, want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
