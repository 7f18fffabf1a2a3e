package migrate

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/testing/testtier"
)

func (f *fixture) streamed(m *Migration, in string) (string, error) {
	var out strings.Builder
	err := m.stream(f.Context(), &out, io.NewSectionReader(strings.NewReader(in), 0, int64(len(in))))
	return out.String(), err
}

func (f *fixture) fileOf(text string) *os.File {
	name := filepath.Join(f.TempDir(), "text")
	f.must(os.WriteFile(name, []byte(text), 0o600))
	file, err := os.Open(name)
	f.must(err)
	f.Cleanup(func() { file.Close() })
	return file
}

// The way back is compared, since the mock Vault's values are not random.
func TestStreamEqualsTextInMemory(t *testing.T) {
	f, foreign := newFixture(t), newFixture(t).taeSeal("of another keyset")
	config := Config{From: f.serve(f.bothWays), Mixed: true, Reverse: true}
	v := f.taeSeal("m")
	many := strings.Repeat(v+",\n", 2*batchItems+1)
	documents := []string{"", v, many, many + "\x00", many + "?k=" + v, "\x28\xb5\x2f\xfd and so on", v + ", H4sIAAAAAAAAA8vI5AIAenpv7QMAAAA=", fmt.Sprintf("s:%d:\"%s\";", len(many), many)}
	for seed := range testtier.Pick[uint64](t, 30, 500) {
		d := drawDocument(rand.New(rand.NewPCG(seed, 0)), foreign)
		documents = append(documents, d.write(func(_ int, plaintext string) string { return f.taeSeal(plaintext) }))
	}

	for i, document := range documents {
		inMemory, wantWarnings := f.configured(nil, config)
		want := f.text(inMemory, document)
		wantFailures := f.failures

		m, warnings := f.configured(nil, config)
		got, err := f.streamed(m, document)
		if err != nil || got != want || m.Summary != inMemory.Summary || !slices.Equal(f.failures, wantFailures) || !slices.Equal(*warnings, *wantWarnings) {
			t.Errorf("document %d: got %.100q, %v, %v; want %.100q, %v", i, got, m.Summary, err, want, inMemory.Summary)
		}
	}
}

func TestStreamHoldsFewValues(t *testing.T) {
	f := newFixture(t)
	var out strings.Builder
	mostHeld := 0
	m, _ := f.configured(f.vault, Config{Mixed: true, Progress: func(Summary) {
		mostHeld = max(mostHeld, int(f.decrypted.Load())-strings.Count(out.String(), ","))
	}})
	in := strings.NewReader(strings.Repeat(mockSeal("m", "")+",", 8*batchItems))
	f.must(m.stream(t.Context(), &out, io.NewSectionReader(in, 0, in.Size())))
	if m.Summary.Migrated != 8*batchItems || mostHeld == 0 || mostHeld > batchItems {
		t.Errorf("got %v, with up to %d values not yet written", m.Summary, mostHeld)
	}
}

func TestStreamEndsAtALengthThatWouldBreak(t *testing.T) {
	f := newFixture(t)
	v := mockSeal("m", "")
	for _, text := range []string{fmt.Sprintf("%d:%s,", len(v), v), fmt.Sprintf("s:%d:&quot;k=%s&quot;;", len(v)+2, v)} {
		m, _ := f.configured(f.vault, Config{Mixed: true})
		if _, err := f.streamed(m, v+",\n"+text); exit.Code(err) != exit.Input || !strings.Contains(err.Error(), "line 2: the text around it") {
			t.Errorf("%s: got %v, want a refusal", text, err)
		}
	}
}

func TestFileThatOutgrewMemoryGoesBack(t *testing.T) {
	testtier.Slow(t)
	f := newFixture(t)
	v := mockSeal("m", "")
	original := v + strings.Repeat(" ", maxText-2*len(v)) + v
	text := original
	for _, step := range []struct {
		reverse bool
		want    Summary
	}{{false, Summary{Migrated: 2}}, {false, Summary{Current: 2}}, {true, Summary{Migrated: 2}}} {
		m, _ := f.configured(f.bothWays, Config{Mixed: true, Reverse: step.reverse})
		var out strings.Builder
		f.must(m.Text(t.Context(), &out, f.fileOf(text)))
		if text = out.String(); m.Summary != step.want {
			t.Fatalf("got %v, want %v", m.Summary, step.want)
		}
	}
	if text != original {
		t.Error("the file differs from the original")
	}

	file := f.fileOf(original + "\n")
	m, _ := f.configured(func(w http.ResponseWriter, r *http.Request) {
		if err := os.Truncate(file.Name(), maxText); err != nil {
			t.Error(err)
		}
		f.vault(w, r)
	}, Config{Mixed: true})
	if err := m.Text(t.Context(), io.Discard, file); exit.Code(err) != exit.Input || m.Summary.Migrated > 0 {
		t.Errorf("a file that changes: got %v and %v, want a refusal", err, m.Summary)
	}
}
