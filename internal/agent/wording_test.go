package agent

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/base/vaultapi"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/taetest"
)

// value returns the body of a request to decrypt a new value.
func (s shop) value(a *Agent, key string) string {
	s.t.Helper()
	return fmt.Sprintf(`{"ciphertext":%q}`, s.expect(a, 200, "POST", "transit/encrypt/"+key, smallItem)["ciphertext"])
}

func batch(items ...string) string { return `{"batch_input":[` + strings.Join(items, ",") + `]}` }

// expectWords requires the status 400 from a POST, and words at the start of the request's error.
func (s shop) expectWords(a *Agent, path, body, words string) {
	s.t.Helper()
	code, response := ask(a, "POST", "/v1/transit/"+path, body)
	if code != 400 || !strings.HasPrefix(fmt.Sprint(response["errors"]), "["+words+": ") {
		s.t.Errorf("%s: got %d %.400s, want %q", path, code, fmt.Sprint(response), words)
	}
}

// expectItemWords requires that only the second of two items fails, and with these words.
func (s shop) expectItemWords(a *Agent, path, good, bad, words string) {
	s.t.Helper()
	results, _ := s.expect(a, 400, "POST", "transit/"+path, batch(good, bad))["batch_results"].([]any)
	errorOfItem := func(i int) string {
		text, _ := results[i].(map[string]any)["error"].(string)
		return text
	}
	if len(results) != 2 || errorOfItem(0) != "" || !strings.HasPrefix(errorOfItem(1), words+": ") {
		s.t.Errorf("%s: got %v, want a result and %q", path, results, words)
	}
}

func TestLivingKeyIsNeverMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		for _, name := range []string{"orders", "before", "other"} {
			s.Create(name)
		}
		plain := newAgent(t, s.Cluster, Config{})
		own, earlier, foreign := s.value(plain, "orders"), s.value(plain, "before"), s.value(plain, "other")
		agents := []*Agent{plain}
		for _, moves := range []bool{false, true} {
			a := newAgent(t, s.Cluster, Config{Keys: map[string]Key{"orders": {Keyset: "orders", AlsoDecrypt: []string{"before"}, MoveOnRewrap: moves}}})
			s.expect(a, 200, "POST", "transit/decrypt/orders", earlier)
			agents = append(agents, a)
		}
		s.everywhere('X', "before")

		for _, a := range agents {
			for _, path := range []string{"decrypt/orders", "rewrap/orders"} {
				for _, bad := range []string{foreign, earlier} {
					s.expectWords(a, path, bad, vaultapi.NotAuthentic)
					s.expectItemWords(a, path, own, bad, vaultapi.NotAuthentic)
				}
			}
		}
	})
}

func TestNewKeyIsNotMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("other")
		a := newAgent(t, s.Cluster, Config{})
		foreign := s.value(a, "other")
		a.state("orders")
		s.Create("orders")
		s.expectWords(a, "decrypt/orders", foreign, vaultapi.NotAuthentic)
	})
}

func TestMissingIndexKeysetIsNoMissingKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("orders")
		a := newAgent(t, s.Cluster, Config{})
		a.ServeColumns(nil)
		const body = `{"table":"t","column":"c","catalog":{"table_name":"t","column_name":"c"},"index_keyset":"absent","batch_input":[]}`
		s.expectWords(a, "column/tokens/orders", body, "unknown keyset")
		s.expectWords(a, "column/tokens/absent", body, vaultapi.KeyNotFound)
	})
}

// Vault lacks the key if --vault-key-name is wrong, or if its copy was deleted after a migration.
func TestKeyThatVaultLacksIsNotMissing(t *testing.T) {
	a := newAgent(t, taetest.NewCluster(t, 3, 2), Config{})
	vault, own, old := withVault(t, a), ownValue(t, a), vaultValue("old", "")
	vault.replace(func(w http.ResponseWriter, _ *http.Request) { fail(w, http.StatusBadRequest, vaultapi.KeyNotFound) })

	for _, path := range []string{"decrypt/default", "rewrap/default"} {
		for _, body := range []string{old, batch(old), batch(own, old)} {
			code, response := ask(a, "POST", "/v1/transit/"+path, body)
			text := fmt.Sprint(response)
			if code != 503 || strings.Contains(text, vaultapi.KeyNotFound) || !strings.Contains(text, "check --vault-key-name") {
				t.Errorf("%s: got %d %s", path, code, text)
			}
		}
	}
}

func TestDeletedKeyIsMissingForVaultsValues(t *testing.T) {
	c := taetest.NewCluster(t, 3, 2)
	c.Create("orders")
	a := newAgent(t, c, Config{})
	vault, s := withVault(t, a), shop{c, t}
	s.value(a, "orders")
	for i := 1; i <= 3; i++ {
		s.must(node.ControlOf(c.Node(i)).Keeper.Delete(t.Context(), "orders", admin.Erasure{Now: true}))
	}

	for _, body := range []string{vaultValue("old", ""), batch(vaultValue("old", ""))} {
		s.expectWords(a, "decrypt/orders", body, vaultapi.KeyNotFound)
		s.expectWords(a, "rewrap/orders", body, vaultapi.KeyNotFound)
	}
	if n := vault.requests.Load(); n != 0 {
		t.Errorf("Vault got %d requests", n)
	}
}

func TestDeletedKeyFailsWholeRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("orders")
		s.Create("other")
		old := newAgent(t, s.Cluster, Config{})
		own, foreign := s.value(old, "orders"), s.value(old, "other")
		s.everywhere('X', "orders")

		for _, a := range []*Agent{old, newAgent(t, s.Cluster, Config{})} {
			for _, body := range []string{own, foreign, batch(own), batch(foreign), batch(`{"ciphertext":""}`, own, foreign)} {
				s.expectWords(a, "decrypt/orders", body, vaultapi.KeyNotFound)
				s.expectWords(a, "rewrap/orders", body, vaultapi.KeyNotFound)
			}
			s.expectWords(a, "encrypt/orders", batch(smallItem, "{}"), vaultapi.KeyNotFound)
			s.expectWords(a, "datakey/wrapped/orders", "", vaultapi.KeyNotFound)
		}
	})
}

func TestEveryAlteredByteFailsAuthentication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("orders")
		a := newAgent(t, s.Cluster, Config{})
		text := s.expect(a, 200, "POST", "transit/encrypt/orders", smallItem)["ciphertext"].(string)
		object, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(text, "vault:v1:"))
		s.must(err)

		for i := range object {
			object[i] ^= 1
			s.expectWords(a, "decrypt/orders", fmt.Sprintf(`{"ciphertext":"vault:v1:%s"}`, base64.StdEncoding.EncodeToString(object)), vaultapi.NotAuthentic)
			object[i] ^= 1
		}
		s.expectWords(a, "decrypt/orders", `{"ciphertext":"junk"}`, "invalid request")
	})
}

func TestValueBelowMinimumIsTooOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("orders")
		old := newAgent(t, s.Cluster, Config{})
		first := s.value(old, "orders")
		s.Rotate("orders")
		second := s.value(old, "orders")

		old.state("orders") // which will not show the closed epoch yet
		for i := 1; i <= 4; i++ {
			_, err := s.Node(i).CloseEpoch("orders", 1, false)
			s.must(err)
		}
		s.expectWords(old, "decrypt/orders", first, vaultapi.TooOld)
		s.expectItemWords(old, "decrypt/orders", second, first, vaultapi.TooOld)

		for i := 1; i <= 4; i++ {
			_, err := s.Node(i).Destroy("orders", 1)
			s.must(err)
		}
		time.Sleep(10 * time.Second)
		for _, a := range []*Agent{old, newAgent(t, s.Cluster, Config{})} {
			s.expectWords(a, "decrypt/orders", first, vaultapi.TooOld)
			s.expectWords(a, "rewrap/orders", first, vaultapi.TooOld)
		}
	})
}

// Reading the key is how a caller waits for its deletion, and the agent may have seen it active a moment before.
func TestKeyIsMissingEverywhereOnceItReadsAsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("orders")
		a := newAgent(t, s.Cluster, Config{})
		own := s.value(a, "orders")
		s.expect(a, 200, "GET", "transit/keys/orders", "")
		for i := 1; i <= 4; i++ {
			s.act(i, 'X', "orders")
		}

		s.expect(a, 404, "GET", "transit/keys/orders", "")
		s.expectWords(a, "datakey/wrapped/orders", "", vaultapi.KeyNotFound)
		s.expectWords(a, "encrypt/orders", smallItem, vaultapi.KeyNotFound)
		s.expectWords(a, "decrypt/orders", own, vaultapi.KeyNotFound)
		s.expectWords(a, "rewrap/orders", own, vaultapi.KeyNotFound)
	})
}

func TestDeletedKeyIsMissingForRequestsWithVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("other")
		foreign := s.value(newAgent(t, s.Cluster, Config{}), "other")
		for path, body := range map[string]string{"datakey/wrapped/": `{"key_version":1}`, "encrypt/": `{"plaintext":"YQ==","key_version":1}`} {
			name := path[:7]
			s.Create(name)
			a := newAgent(t, s.Cluster, Config{})
			s.expect(a, 200, "GET", "transit/keys/"+name, "")
			s.expectWords(a, "decrypt/"+name, foreign, vaultapi.NotAuthentic) // so the key was plainly active a moment ago
			for i := 1; i <= 4; i++ {
				s.act(i, 'X', name)
			}
			s.expectWords(a, path+name, body, vaultapi.KeyNotFound)
		}
	})
}

func TestFailedAuthenticationNamesContext(t *testing.T) {
	s := shop{taetest.NewCluster(t, 3, 2), t}
	a := newAgent(t, s.Cluster, Config{})
	value := s.expect(a, 200, "POST", "transit/encrypt/default", `{"plaintext":"YQ==","context":"ZXU="}`)["ciphertext"]
	_, response := ask(a, "POST", "/v1/transit/decrypt/default", fmt.Sprintf(`{"ciphertext":%q}`, value))
	if text := fmt.Sprint(response["errors"]); !strings.HasPrefix(text, "["+vaultapi.NotAuthentic) || !strings.Contains(text, "context") {
		t.Errorf("got %s, want Vault's words, and the word context", text)
	}
}
