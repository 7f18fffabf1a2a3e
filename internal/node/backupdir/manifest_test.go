package backupdir

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// frozenManifest describes the frozen directory, with two deletions. It must never be regenerated.
func frozenManifest(t testing.TB) []byte {
	text, err := os.ReadFile("testdata/v1.manifest")
	must(t, err)
	return text
}

func TestFrozenManifest(t *testing.T) {
	files, _ := fixture(t)
	text := frozenManifest(t)
	m, err := parseManifest(text)
	must(t, err)
	if m.sequence != 1798258503000 || len(m.entries) != len(files)+2 || !bytes.Equal(m.encode(), text) {
		t.Fatalf("got sequence %d and %d entries, want those of the vector", m.sequence, len(m.entries))
	}
	for _, e := range m.entries {
		if f := files[e.name]; m.deleted(e.name) != (f == nil) || f != nil && fileHash(f.Data) != e.hash {
			t.Errorf("%+v does not describe the frozen directory", e)
		}
	}
	for i := range text {
		changed := bytes.Clone(text)
		changed[i] ^= 1
		for _, damaged := range [][]byte{text[:i], changed} {
			if _, err := parseManifest(damaged); !errors.Is(err, ErrInvalid) {
				t.Fatalf("damage at byte %d: got %v, want ErrInvalid", i, err)
			}
		}
	}
}

// Nobody signs a manifest, so it excuses only the absence of an archived epoch.
func TestManifestHidesNoEpoch(t *testing.T) {
	files, keys := fixture(t)
	m, err := parseManifest(frozenManifest(t))
	must(t, err)
	for i := range m.entries {
		m.entries[i].role = roleDeleted
	}
	files[manifestFile] = &fstest.MapFile{Data: m.encode()}
	c, err := Open(files, keys, nil)
	must(t, err)
	if got := c.Verify(); len(got) != 4 {
		t.Fatalf("got %+v, want all four epochs", got)
	}
	const archived, active = "4c0ddf0d5a5f3e30d1837a9a91000c90-1-1.age", "4c0ddf0d5a5f3e30d1837a9a91000c90-2-1.age"
	delete(files, archived)
	delete(files, active)
	if got := problems(files, keys); strings.Contains(got, archived) || !strings.Contains(got, active) {
		t.Errorf("got %q, want only the active epoch missed", got)
	}
}

func FuzzManifest(f *testing.F) {
	text := frozenManifest(f)
	f.Add(text[:bytes.LastIndex(text, []byte("end "))])
	f.Fuzz(func(t *testing.T, body []byte) {
		_, _ = parseManifest(body)
		m, err := parseManifest(slices.Concat(body, []byte("end "+fileHash(body)+"\n")))
		if err != nil {
			return
		}
		for _, e := range m.entries {
			if strings.ContainsAny(e.name, "/ \n") || m.deleted(e.name) != (e.role == roleDeleted) {
				t.Errorf("accepted %+v", e)
			}
		}
	})
}
