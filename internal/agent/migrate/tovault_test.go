package migrate

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/exit"
)

// bothWays is the mock Vault, which also encrypts.
func (f *fixture) bothWays(w http.ResponseWriter, r *http.Request) {
	if !strings.Contains(r.URL.Path, "/encrypt/") {
		f.vault(w, r)
		return
	}
	var request map[string][]vaultItem
	_ = json.NewDecoder(r.Body).Decode(&request) // a wrong request shows in the results
	var results []string
	for _, item := range request["batch_input"] {
		plaintext, _ := base64.StdEncoding.DecodeString(*item.Plaintext)
		results = append(results, fmt.Sprintf(`{"ciphertext":%q}`, mockSeal(string(plaintext), string(item.Context))))
	}
	fmt.Fprintf(w, `{"data":{"batch_results":[%s]}}`, strings.Join(results, ","))
}

func (f *fixture) serve(vault http.HandlerFunc) *Vault {
	server := httptest.NewServer(vault)
	f.Cleanup(server.Close)
	v, err := vaultAt(server.URL, "token", "")
	f.must(err)
	v.backoff = 0
	return v
}

// configured completes c, and returns a migration and the warnings that it gives.
func (f *fixture) configured(vault http.HandlerFunc, c Config) (*Migration, *[]string) {
	warnings := new([]string)
	if c.From == nil {
		c.From = f.serve(vault)
	}
	c.To = f.keyset
	c.Failed = func(err error) { f.failures = append(f.failures, err.Error()) }
	c.Warn = func(text string) { *warnings = append(*warnings, text) }
	f.failures = nil
	m, err := New(f.Context(), c)
	f.must(err)
	return m, warnings
}

// converted returns lines after a migration in which no value fails.
func (f *fixture) converted(lines string) string {
	f.Helper()
	m := f.migration(f.vault)
	out, err := f.lines(m, lines, nil)
	if err != nil || m.Summary.Failed > 0 {
		f.Fatalf("got %v and %v, want no failure", m.Summary, err)
	}
	return out
}

func TestReverseRestoresLines(t *testing.T) {
	f := newFixture(t)
	original := fmt.Sprintf("{\"c\":%q}\n{\"c\":%q,\"context\":\"YQ==\"}\n{\"c\":%q}\n{\"c\":%q}\n",
		mockSeal("one", ""), mockSeal("two", "a"), mockSeal("", ""), mockSeal(strings.Repeat("m", client.MaxMessage+1), ""))
	in := f.converted(original)
	for _, want := range []Summary{{Migrated: 4}, {Current: 4}} {
		m, _ := f.configured(f.bothWays, Config{Reverse: true})
		out, err := f.lines(m, in, nil)
		if err != nil || out != original || m.Summary != want {
			t.Fatalf("got %v, %v and %.300s; want %v and the original", m.Summary, err, out, want)
		}
		in = out
	}
}

func TestReverseComparesPlaintexts(t *testing.T) {
	f := newFixture(t)
	in := f.converted(oneLine)
	for name, c := range map[string]struct{ made, want string }{
		"control":           {mockSeal("m", ""), oneLine},
		"another plaintext": {mockSeal("other", ""), in},
		"does not decrypt":  {mockSeal("m", "context"), in},
		"no ciphertext":     {"junk", in},
	} {
		// NoVerify is about the nodes, and must not skip the comparison.
		m, _ := f.configured(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/encrypt/") {
				fmt.Fprintf(w, `{"data":{"batch_results":[{"ciphertext":%q}]}}`, c.made)
			} else {
				f.vault(w, r)
			}
		}, Config{Reverse: true, NoVerify: true})
		if out, err := f.lines(m, in, nil); err != nil || out != c.want || (m.Summary.Failed == 1) != (c.want == in) {
			t.Errorf("%s: got %s, %v and %v", name, out, m.Summary, err)
		}
	}
}

func TestReverseNeedsTheKey(t *testing.T) {
	f := newFixture(t)
	vault := f.serve(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.URL.Path, "/decrypt/") {
			t.Errorf("got a request for %s, which could create the key", r.URL.Path)
		}
		http.Error(w, `{"errors":["encryption key not found"]}`, http.StatusBadRequest)
	})
	if _, err := New(t.Context(), Config{From: vault, To: f.keyset, Reverse: true}); exit.Code(err) != exit.Config {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestReverseTakesOnlyAuthenticValuesOfItsKeyset(t *testing.T) {
	f := newFixture(t)
	bound := f.converted(fmt.Sprintf("{\"c\":%q,\"context\":\"YQ==\"}\n", mockSeal("m", "a")))
	in := strings.Replace(bound, "YQ==", "Yg==", 1) + newFixture(t).converted(oneLine)
	m, _ := f.configured(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/encrypt/") {
			t.Error("a plaintext has reached Vault")
		}
		f.bothWays(w, r)
	}, Config{Reverse: true})
	if out, err := f.lines(m, in, nil); err != nil || out != in || m.Summary != (Summary{Failed: 2, Other: 1}) {
		t.Errorf("got %v and %v, want both values unchanged", m.Summary, err)
	}
}

func TestValueThatIsTooLargeForVaultFailsAlone(t *testing.T) {
	f := newFixture(t)
	small, large := oneLine+"\n", fmt.Sprintf("{\"c\":%q}\n", mockSeal(strings.Repeat("m", 2000), ""))
	original := small + small + large + small
	for status, reason := range map[int]string{500: "JSON string value exceeds allowed length", 413: ""} {
		limited := func(w http.ResponseWriter, r *http.Request) {
			if r.ContentLength > 2000 {
				http.Error(w, fmt.Sprintf(`{"errors":[%q]}`, reason), status)
			} else {
				f.bothWays(w, r)
			}
		}
		for in, reverse := range map[string]bool{original: false, f.converted(original): true} {
			m, _ := f.configured(limited, Config{Reverse: reverse})
			out, err := f.lines(m, in, nil)
			if err != nil || m.Summary != (Summary{Migrated: 3, Failed: 1}) || f.revert(out, "") != original || f.failures[0] != "line 3: "+errOversized.Error() {
				t.Errorf("status %d, reverse %v: got %v, %v and %q", status, reverse, m.Summary, err, f.failures)
			}
		}
	}
}

func TestReverseEndsWithoutAQuorum(t *testing.T) {
	f := newFixture(t)
	in := f.converted(oneLine)
	m, _ := f.configured(f.bothWays, Config{Reverse: true})
	f.cluster.Stop(1)
	f.cluster.Stop(2)
	if out, err := f.lines(m, in, nil); !errors.Is(err, client.ErrQuorum) || out != "" {
		t.Errorf("got %q and %v, want no quorum", out, err)
	}
}

func TestReverseJournalIsForOneKey(t *testing.T) {
	f := newFixture(t)
	in, path := f.converted(oneLine), filepath.Join(t.TempDir(), "journal")
	var encryptions int
	var forgotten []byte // a ciphertext that the key no longer decrypts, until it encrypts again
	handler := func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if strings.Contains(r.URL.Path, "/encrypt/") {
			encryptions++
			forgotten = nil
		}
		if forgotten != nil && bytes.Contains(body, forgotten) {
			fmt.Fprint(w, `{"data":{"batch_results":[{"error":"authentication failed"}]}}`)
			return
		}
		f.bothWays(w, r)
	}
	vault := f.serve(handler)
	for _, step := range []struct {
		name   string
		change func()
		want   int
	}{
		{"first run", func() {}, 1},
		{"same key", func() {}, 0},
		{"other key", func() { vault.cfg.Key = "other" }, 1},
		{"other namespace", func() { vault.namespace = "team" }, 1},
		{"other address", func() { vault.url = f.serve(handler).url }, 1},
		{"key made again", func() { forgotten = []byte(mockSeal("m", "")) }, 1},
	} {
		step.change()
		encryptions = 0
		m, _ := f.configured(nil, Config{From: vault, Reverse: true})
		journal, err := m.OpenJournal(path)
		f.must(err)
		out, err := f.lines(m, in, journal)
		f.must(errors.Join(err, journal.Close(true)))
		if out != oneLine || encryptions != step.want {
			t.Errorf("%s: got %s after %d encryptions, want %d", step.name, out, encryptions, step.want)
		}
	}
}

// The vector of docs/spec/transit.md.
func TestReverseJournalVector(t *testing.T) {
	vault, err := vaultAt("https://v", "token", "")
	if err != nil {
		t.Fatal(err)
	}
	vault.namespace = "n"
	j := &Journal{target: (&Migration{cfg: Config{From: vault, Reverse: true}}).journalTarget()}
	const want = "45b1766e15de2739b2cc9644c7f5a59ee06d7f50d8924a364d4eac4efd718b17"
	if got := j.checksum(&value{old: []byte("old"), Binding: Binding{Context: []byte("eu"), AAD: []byte("row")}}, []byte("new")); got != want {
		t.Errorf("got %s for the target %q, want %s", got, j.target, want)
	}
}
