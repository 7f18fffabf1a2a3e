package agent

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/testing/vaulttest"
	"github.com/tae/tae/taetest"
)

// An exchange is a line of testdata/exchanges.jsonl. In its body and header, ${NAME} is the
// ciphertext from an earlier exchange, ${token} the token and ${large} 150 kB in base64.
type exchange struct {
	Name    string
	Request string // method and path
	Header  map[string]string
	Body    json.RawMessage
	Status  int               // Vault's
	Expect  map[string]string // JSON values by path; "*" is any
	Begins  map[string]string // the starts of JSON strings by path
	// AgentStatus and Omits are the intended differences, and Documented is how docs/reference/http-api.md
	// introduces their reason.
	AgentStatus int
	Omits       string // a regular expression for paths
	Documented  string
}

// leaves holds the scalar values of a response in JSON, by paths such as data.keys.0.
type leaves map[string]string

func (l leaves) add(path string, v any) {
	switch v := v.(type) {
	case map[string]any:
		for name, child := range v {
			l.add(path+"."+name, child)
		}
	case []any:
		for i, child := range v {
			l.add(fmt.Sprint(path, ".", i), child)
		}
	default:
		encoded, _ := json.Marshal(v)
		l[strings.TrimPrefix(path, ".")] = string(encoded)
	}
}

func readLeaves(t *testing.T, response []byte) leaves {
	t.Helper()
	var v any
	if err := json.Unmarshal(response, &v); err != nil && len(response) > 0 {
		t.Fatalf("%v: %.300s", err, response)
	}
	l := leaves{}
	l.add("", v)
	return l
}

func readExchanges(t *testing.T) (list []exchange) {
	file, err := os.ReadFile("testdata/exchanges.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	d := json.NewDecoder(bytes.NewReader(file))
	for d.DisallowUnknownFields(); d.More(); {
		var e exchange
		if err := d.Decode(&e); err != nil {
			t.Fatal(err)
		}
		list = append(list, e)
	}
	return list
}

var placeholder = regexp.MustCompile(`\$\{.+?\}`)

// play runs all exchanges, checks their expectations and returns the responses by name. derived
// names a key that binds a context, as every keyset does.
func play(t *testing.T, s vaulttest.Server, derived string, status func(exchange) int) map[string]leaves {
	t.Helper()
	responses, values := map[string]leaves{}, map[string]string{"${token}": s.Token, "${derived}": derived, "${large}": strings.Repeat("A", 200_000)}
	fill := func(text string) string {
		return placeholder.ReplaceAllStringFunc(text, func(name string) string {
			if values[name] == "" {
				t.Fatalf("no value for %s", name)
			}
			return values[name]
		})
	}
	for _, e := range readExchanges(t) {
		method, path, _ := strings.Cut(fill(e.Request), " ")
		for name, value := range e.Header {
			e.Header[name] = fill(value)
		}
		code, body := s.Do(t, method, path, fill(string(e.Body)), e.Header)
		if code != status(e) {
			t.Errorf("%s: status %d, want %d: %.300s", e.Name, code, status(e), body)
		}
		got := readLeaves(t, body)
		for path, want := range e.Expect {
			if got[path] == "" || want != "*" && strings.Trim(got[path], `"`) != fill(want) {
				t.Errorf("%s: %s is %.100s, want %s", e.Name, path, got[path], want)
			}
		}
		for path, want := range e.Begins {
			if !strings.HasPrefix(got[path], `"`+want) {
				t.Errorf("%s: %s is %.100s, want it to begin with %s", e.Name, path, got[path], want)
			}
		}
		responses[e.Name], values["${"+e.Name+"}"] = got, strings.Trim(got["data.ciphertext"], `"`)
	}
	return responses
}

func agentStatus(e exchange) int { return cmp.Or(e.AgentStatus, e.Status) }

func startLikeVault(t *testing.T) vaulttest.Server {
	c := taetest.NewCluster(t, 3, 2)
	s := start(t, c, Config{Version: cli.SemanticVersion()})
	return vaulttest.Server{URL: s.url, Token: s.token}
}

// The integration tier checks the same expectations against a real Vault.
func TestAnswersAsVault(t *testing.T) { play(t, startLikeVault(t), "default", agentStatus) }

func TestDifferencesAreDocumented(t *testing.T) {
	guide, err := os.ReadFile("../../docs/reference/http-api.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range readExchanges(t) {
		if (e.AgentStatus != 0 || e.Omits != "") && !bytes.Contains(guide, []byte("\n| "+e.Documented+" |")) {
			t.Errorf("%s: docs/reference/http-api.md has no row %q", e.Name, e.Documented)
		}
	}
}
