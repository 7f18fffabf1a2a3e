//go:build unix

package filetree

import (
	"archive/tar"
	"encoding/hex"
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/crypto/labelhash"
)

func keyedBy(seed []byte) func(string) labelhash.Hash {
	return func(label string) labelhash.Hash { return labelhash.Keyed(seed, label) }
}

func TestOriginVectors(t *testing.T) {
	text, err := os.ReadFile("../../../../testdata/outputs/origin.json")
	check(t, err)
	var file struct {
		Vectors []struct {
			What, Record, AAD, Origin string
			Seed                      string `json:"client_seed"`
			Inode                     uint64 `json:"inode,string"`
		}
	}
	check(t, json.Unmarshal(text, &file))
	if len(file.Vectors) != 4 {
		t.Fatalf("got %d vectors", len(file.Vectors))
	}

	for _, v := range file.Vectors {
		seed, seedErr := hex.DecodeString(v.Seed)
		aad, aadErr := hex.DecodeString(v.AAD)
		check(t, seedErr, aadErr)
		var terms *Terms
		if len(seed) > 0 {
			terms = &Terms{KeyedHash: keyedBy(seed)}
		}

		made := terms.origin(v.Inode, v.Record, aad)
		if parsed, ok := parseOrigin(v.Origin); made.String() != v.Origin || parsed != made || !ok {
			t.Errorf("%s: made %q and parsed %q, want %q", v.What, made, parsed, v.Origin)
		}
	}
}

// The archive has a client's key, and an output with its attributes, as this command wrote it:
//
//	tae-client encrypt --aad-from-name --aad shop/ --output-dir out in
//
// Never regenerate it: it is what users' trees hold.
func TestFrozenOrigin(t *testing.T) {
	requireStamps(t)
	frozen, err := os.Open("testdata/origin-1.tar")
	check(t, err)
	defer frozen.Close()
	create(t, "out/other")
	for archive := tar.NewReader(frozen); ; {
		h, err := archive.Next()
		if err == io.EOF {
			break
		}
		check(t, err)
		content, err := io.ReadAll(archive)
		check(t, err, os.WriteFile(h.Name, content, 0o600))
		for key, value := range h.PAXRecords {
			if name, ok := strings.CutPrefix(key, "SCHILY.xattr."); ok {
				writeAttribute(h.Name, name, value)
			}
		}
	}
	key, err := config.LoadClientKey("client.key")
	check(t, err)

	h := readHeader("out/a.tae")
	terms := &Terms{Keyset: &client.KeysetInfo{ID: h.keyset}, Mode: h.mode, KeyedHash: keyedBy(key.Seed())}
	recorded, _ := parseOrigin(readAttribute("out/a.tae", originAttribute))
	for aad, want := range map[string]bool{"shop/a": true, "mall/a": false} {
		difference, met := terms.compare(h, recorded, terms.origin(0, readStamp("out/a.tae"), []byte(aad)))
		if met != want || (difference == "") != want {
			t.Errorf("%s: got %q and met = %t", aad, difference, met)
		}
	}
}

func FuzzParseOrigin(f *testing.F) {
	for _, seed := range []string{"", "1 7", "1 7 ab cd", "2 7 ab cd", "1 7 ab", "1 07", "1  7"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		o, ok := parseOrigin(value)
		if ok && (o.String() != value || !strings.HasPrefix(value, "1 ")) || !ok && o != (origin{}) {
			t.Errorf("%q: got %+v and %t", value, o, ok)
		}
	})
}
