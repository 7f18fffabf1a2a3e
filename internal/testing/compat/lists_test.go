package compat

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/tokenlist"
)

// The frozen header lists, token lists and tokens with a checksum are for the objects of each
// suite's first vector of a rotation. The token lists expire in 2100.
func TestListsVersion1Open(t *testing.T) {
	must := func(b []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for _, suite := range []string{"tae1", "tae3"} {
		frozen := func(kind string) []byte { return must(os.ReadFile("testdata/lists-v1/" + suite + "." + kind)) }
		var file struct {
			Vectors []struct{ Objects, Moved []string }
		}
		must(nil, json.Unmarshal(must(os.ReadFile("../../../testdata/"+suite+"/rotate.json")), &file))
		vector, store := file.Vectors[0], new(client.MemoryStore)
		for i, object := range vector.Objects {
			store.Put(fmt.Sprint("object-", i), must(hex.DecodeString(object)))
		}

		list, err := tokenlist.NewHeaderReader(bytes.NewReader(frozen("headers")))
		must(nil, err)
		headers := 0
		for list.Item() != nil {
			must(nil, list.List(t.Context(), "", func(name string) bool {
				if h := list.Item().Header; h != nil && bytes.HasPrefix(store.Get(name), h.Append(nil)) {
					headers++
				}
				return true
			}))
		}
		if list.Err() != nil || headers != len(vector.Objects) || len(list.Notes) != 1 {
			t.Errorf("%s: got %d headers, %v, %v; want %d and a note", suite, headers, list.Notes, list.Err(), len(vector.Objects))
		}

		if changed, err := client.ApplyToken(t.Context(), store, "object-0", frozen("token")); err != nil || !changed {
			t.Errorf("%s: got %v, %v for the single token", suite, changed, err)
		}
		for r, err := range client.ApplyTokens(t.Context(), store, bytes.NewReader(frozen("tokens")), client.RotateOptions{}) {
			if err != nil || r.Err != nil {
				t.Errorf("%s: got %+v, %v", suite, r, err)
			}
		}
		for i, want := range vector.Moved {
			if got := hex.EncodeToString(store.Get(fmt.Sprint("object-", i))); got != want {
				t.Errorf("%s, object %d: got %s, want %s", suite, i, got, want)
			}
		}
	}
}
