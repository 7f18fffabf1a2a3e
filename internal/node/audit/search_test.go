package audit

import (
	"crypto/ed25519"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
)

func TestSearch(t *testing.T) {
	l := open(t, t.TempDir(), "n1", 0)
	defer l.Close()
	for _, line := range []Line{
		{Op: "decrypt", Client: "thief", Objects: []string{"a1", "b1"}},
		{Op: "decrypt", Client: "thief", Rejected: 1},
		{Op: "decrypt", Client: "old"},
		{Op: "encrypt", Client: "app"},
		{Op: "rotate", Client: "app", Objects: []string{"b1", "a1"}, RotatedTo: []string{"b2", "a2"}},
		{Op: "rotate", Client: "app", Objects: []string{"a2"}, RotatedTo: []string{"a3"}},
	} {
		line.Kind, line.Result = "request", "ok"
		if err := l.Append(line, false); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		query        Query
		want         string
		unidentified int
	}{
		{Query{Clients: []string{"thief"}}, "a1 b1", 0},
		{Query{Clients: []string{"thief"}, Objects: []string{"a3"}}, "a1", 0},
		{Query{Ops: []string{"rotate"}, Objects: []string{"a1"}}, "a1 a2", 0},
		{Query{Objects: []string{"c1"}}, "", 1},
		{Query{Keysets: []string{"other"}}, "", 0},
		{Query{Since: time.Now().Add(time.Hour)}, "", 0},
		{Query{Until: time.Now().Add(-time.Hour)}, "", 0},
	} {
		var got []string
		n, err := Search([]string{fileName(l.dir, 1)}, c.query, func(a Access) error { got = append(got, a.Object); return nil })
		if err != nil || n != c.unidentified || strings.Join(got, " ") != c.want {
			t.Errorf("%+v: %v, %d unidentified, %v", c.query, got, n, err)
		}
	}
}

// Whichever ID is given, all rotations are found in order, however they are spread over files.
func TestSearchAcrossFiles(t *testing.T) {
	const rotations = 6
	for _, perFile := range []int{1, 2, rotations} {
		dir := t.TempDir()
		texts := make([][]byte, rotations/perFile)
		for i := range rotations {
			line := Line{Op: "rotate", Result: "ok", Epoch: i + 1, Objects: []string{fmt.Sprintf("%016x", i)}, RotatedTo: []string{fmt.Sprintf("%016x", i+1)}}
			texts[i/perFile] = append(line.appendJSON(texts[i/perFile]), '\n')
		}
		var files []string
		for i, text := range texts {
			files = append(files, fileName(dir, i+1))
			if err := os.WriteFile(files[i], text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for given := range rotations + 1 {
			var epochs []int
			_, err := Search(files, Query{Objects: []string{fmt.Sprintf("%016x", given)}}, func(a Access) error {
				epochs = append(epochs, a.Epoch)
				return nil
			})
			if want := []int{1, 2, 3, 4, 5, 6}; err != nil || !slices.Equal(epochs, want) {
				t.Errorf("%d rotations per file, from ID %d: got epochs %v, %v; want %v", perFile, given, epochs, err, want)
			}
		}
	}
}

func TestLargestBatchSurvivesRestart(t *testing.T) {
	dir, line := t.TempDir(), request(1)
	line.Objects = slices.Repeat([]string{"0123456789abcdef"}, 1024)
	line.RotatedTo = line.Objects
	l := open(t, dir, "n1", 0)
	if err := l.Append(line, false); err != nil {
		t.Fatal(err)
	}
	l.Close()
	l = open(t, dir, "n1", 0)
	defer l.Close()
	if at, _, _, err := l.Find("app", []string{line.Request}); err != nil || at[0] != 2 {
		t.Error(at, err)
	}
	if _, err := verify(t, dir); err != nil {
		t.Error(err)
	}
}

func TestSearchByKey(t *testing.T) {
	stolen := config.PublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))[ed25519.SeedSize:])
	other := config.PublicKey{2}
	l := open(t, t.TempDir(), "n1", 0)
	defer l.Close()
	for i, key := range []string{KeyID(stolen), KeyID(other), ""} {
		line := request(i)
		line.Key = key
		line.Objects = []string{line.Request[16:]}
		if err := l.Append(line, false); err != nil {
			t.Fatal(err)
		}
	}
	for _, text := range []string{stolen.String(), stolen.Fingerprint(), " " + KeyID(stolen)} {
		id, err := ParseKeyID(text)
		if err != nil {
			t.Fatal(err)
		}
		var got []Access
		withoutKey := 0
		q := Query{Keys: []string{id}, WithoutKey: func() { withoutKey++ }}
		_, err = Search([]string{fileName(l.dir, 1)}, q, func(a Access) error { got = append(got, a); return nil })
		if err != nil || len(got) != 1 || got[0].Key != KeyID(stolen) || withoutKey != 1 {
			t.Errorf("%s: got %+v, %d without a key, %v; want one of each", text, got, withoutKey, err)
		}
	}
	// A bare key would otherwise pass for a fingerprint, and match nothing.
	for _, text := range []string{"", "shop", KeyID(stolen)[1:], stolen.String()[len("ed25519:"):]} {
		if id, err := ParseKeyID(text); err == nil {
			t.Errorf("%q: got %s, want an error", text, id)
		}
	}
}

func TestSearchReportsComputations(t *testing.T) {
	l := open(t, t.TempDir(), "n1", 0)
	defer l.Close()
	for _, line := range []Line{
		{Op: "compute-key", Client: "source", Key: "s", Result: "ok"},
		{Op: "compute-begin", Client: "guest", Key: "g", Result: "denied by policy"},
		{Op: "compute-begin", Client: "reader", Key: "r", Result: "ok"},
		{Op: "compute-part", Client: "reader", Key: "r", Result: "ok"},
	} {
		line.Kind = "request"
		line.Keyset = "pay"
		if err := l.Append(line, false); err != nil {
			t.Fatal(err)
		}
	}

	const both = `by "reader" match too, in 2 entries`
	for _, c := range []struct {
		query Query
		want  string
	}{
		{Query{}, both},
		{Query{Ops: []string{"decrypt"}, Keys: []string{"r"}, Keysets: []string{"p*"}}, both},
		{Query{Ops: []string{"rotate"}}, ""},
		{Query{Objects: []string{"a1"}}, ""},
		{Query{Clients: []string{"source", "guest"}}, ""},
		{Query{Keys: []string{"s"}}, ""},
		{Query{Keysets: []string{"other"}}, ""},
		{Query{Until: time.Now().Add(-time.Hour)}, ""},
	} {
		var found Computations
		c.query.Computation = found.Add
		unidentified, err := Search([]string{fileName(l.dir, 1)}, c.query, func(a Access) error { return fmt.Errorf("a row: %v", a) })
		got := strings.Join(found.Warnings(), "")
		if err != nil || unidentified > 0 || (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q, %d unidentified, %v; want %q", c.query, got, unidentified, err, c.want)
		}
	}
}
