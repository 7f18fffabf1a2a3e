package nodelist

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/protocol"
)

type vector struct {
	List                    *List
	Request, Answer, Digest string
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func vectors(t testing.TB) (v []vector) {
	if err := json.Unmarshal(must(os.ReadFile("testdata/vectors.json")), &v); err != nil || len(v) != 2 {
		t.Fatal(len(v), err)
	}
	return v
}

func TestVectors(t *testing.T) {
	for _, v := range vectors(t) {
		answer, digest := Answer(v.List), v.List.Digest()
		got := vector{must(ParseAnswer(answer)), hex.EncodeToString(Request()), hex.EncodeToString(answer), hex.EncodeToString(digest[:])}
		if !reflect.DeepEqual(got, v) {
			t.Errorf("got %v, want %v", got, v)
		}
	}
}

func TestInvalidLists(t *testing.T) {
	for name, spoil := range map[string]func(*List){
		"no threshold":   func(l *List) { l.MinThreshold = 0 },
		"high threshold": func(l *List) { l.MinThreshold = 4 },
		"duplicate key":  func(l *List) { l.Nodes[1].Key = l.Nodes[0].Key },
		"duplicate name": func(l *List) { l.Nodes[1].Name = l.Nodes[0].Name },
		"weak key":       func(l *List) { l.Nodes[0].Key = config.PublicKey{1} },
		"path as name":   func(l *List) { l.Nodes[0].Name = "../n1" },
		"no address":     func(l *List) { l.Nodes[0].Addrs = nil },
		"escape":         func(l *List) { l.Nodes[0].Addrs[0] += "\x1b[2J" },
	} {
		l := vectors(t)[1].List
		spoil(l)
		if _, err := ParseAnswer(Answer(l)); !errors.Is(err, protocol.ErrAnswer) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// testdata/v1.nodes is frozen: clients have stored files like it.
func TestStoredList(t *testing.T) {
	v, frozen := vectors(t), must(os.ReadFile("testdata/v1.nodes"))
	base, adopted, file := v[0].List, v[1].List, filepath.Join(t.TempDir(), "client.yaml")
	if err := Save(file, base, adopted); err != nil || !bytes.Equal(must(os.ReadFile(File(file))), frozen) {
		t.Fatalf("the format changed: %v", err)
	}
	if got := must(Load(file, base)); !reflect.DeepEqual(got, adopted) {
		t.Errorf("loaded %v", got)
	}
	if runtime.GOOS != "windows" {
		if _, err := Load(must(file, os.Chmod(File(file), 0o666)), base); !errors.Is(err, errUntrusted) {
			t.Errorf("writable by others: %v", err)
		}
	}
	for _, text := range []string{"", "{}", string(frozen[:100]), strings.Replace(string(frozen), `"version": 1`, `"version": 2`, 1)} {
		file := filepath.Join(t.TempDir(), "client.yaml")
		if err := os.WriteFile(File(file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(file, base); !errors.Is(err, config.ErrConfig) || !strings.Contains(err.Error(), File(file)) {
			t.Errorf("%.20q: %v", text, err)
		}
	}
}

func FuzzList(f *testing.F) {
	f.Add(Answer(vectors(f)[1].List))
	f.Add(must(os.ReadFile("testdata/v1.nodes")))
	f.Fuzz(func(t *testing.T, b []byte) {
		if l, err := ParseAnswer(b); err == nil && !bytes.Equal(Answer(l), b) {
			t.Error("a list has two encodings")
		}
		if s, err := parseStored(b); err == nil && must(ParseAnswer(Answer(&s.List))).Digest() != s.Digest() {
			t.Error("a stored list changes on the wire")
		}
	})
}
