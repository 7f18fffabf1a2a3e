package access

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/access/rules"
)

func clientKey(n byte) config.PublicKey {
	return config.PublicKey(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))[ed25519.SeedSize:])
}

// listing returns a version whose clients have the keys with these numbers.
func listing(serial uint64, clients map[string][]byte) Document {
	file := &config.Access{Clients: map[string]config.AccessClient{}}
	for name, keys := range clients {
		var client config.AccessClient
		for _, key := range keys {
			client.Keys = append(client.Keys, clientKey(key))
		}
		file.Clients[name] = client
	}
	return Document{Signed: rules.Signed{Version: rules.Version{Serial: serial, Approvals: 2, File: [32]byte{byte(serial)}}}, Parsed: file}
}

// sampleHistory returns the history of which testdata has the frozen file.
func sampleHistory() History {
	before := listing(2, map[string][]byte{"shop": {9}})
	h := History{}.after(before.Parsed, listing(3, nil), rules.Version{Serial: 3, Approvals: 2, File: [32]byte{7}})
	h.Overridden = true
	return h
}

func TestFrozenHistory(t *testing.T) {
	want := sampleHistory()
	if got := LoadHistory("testdata"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := want.encode(); !bytes.Equal(got, frozen(t, HistoryFile)) {
		t.Errorf("got %s, want the frozen file", got)
	}
}

func TestDamagedHistoryIsEmpty(t *testing.T) {
	intact := string(frozen(t, HistoryFile))
	for name, text := range map[string]string{
		"empty":        "",
		"truncated":    intact[:len(intact)/2],
		"invalid key":  strings.Replace(intact, "ed25519:", "rsa:", 1),
		"later format": strings.Replace(intact, `"version":1`, `"version":2`, 1),
		"too large":    intact + strings.Repeat(" ", maxHistory),
	} {
		if got := parseHistory([]byte(text), nil); !reflect.DeepEqual(got, History{}) {
			t.Errorf("%s: got %+v, want an empty history", name, got)
		}
	}
	if got := parseHistory([]byte(intact), fs.ErrPermission); !reflect.DeepEqual(got, History{}) {
		t.Errorf("got %+v after a read error, want an empty history", got)
	}
}

func TestReturning(t *testing.T) {
	var h History
	inForce := listing(1, map[string][]byte{"shop": {1, 2}, "support": {3}, "old-name": {4}})
	for _, next := range []Document{
		listing(2, map[string][]byte{"shop": {2}, "support": {3}, "old-name": {4}}),
		listing(3, map[string][]byte{"shop": {2}, "new-name": {4}}),
	} {
		h = h.after(inForce.Parsed, next, rules.Version{})
		inForce = next
	}
	for name, c := range map[string]struct {
		clients     map[string][]byte
		keys, names []string
	}{
		"no change":               {map[string][]byte{"shop": {2}, "new-name": {4}}, nil, nil},
		"a new client and key":    {map[string][]byte{"shop": {2, 8}, "audit": {9}}, nil, nil},
		"a removed key":           {map[string][]byte{"shop": {1, 2}}, []string{"shop 2"}, nil},
		"that under another name": {map[string][]byte{"audit": {1}}, []string{"shop 2"}, nil},
		"a removed name":          {map[string][]byte{"support": {9}}, nil, []string{"support 3"}},
		"a renamed client's name": {map[string][]byte{"old-name": {9}}, nil, []string{"old-name 3"}},
	} {
		describe := func(list []Removal) (texts []string) {
			for _, r := range list {
				texts = append(texts, fmt.Sprint(r.Client, " ", r.Serial))
			}
			return texts
		}
		keys, names := h.Returning(inForce.Parsed, listing(4, c.clients).Parsed)
		if !slices.Equal(describe(keys), c.keys) || !slices.Equal(describe(names), c.names) {
			t.Errorf("%s: got the keys %q and the names %q, want %q and %q", name, describe(keys), describe(names), c.keys, c.names)
		}
	}
}

func TestHistoryKeepsTheLastRemovals(t *testing.T) {
	name := strings.Repeat("n", 64)
	h := History{Removed: slices.Repeat([]Removal{{clientKey(1), name, 1<<53 - 1}}, maxRemovals), Overridden: true}
	h = h.after(listing(1, map[string][]byte{"shop": {9}}).Parsed, listing(2, nil), rules.Version{})
	got := parseHistory(h.encode(), nil)
	if len(got.Removed) != maxRemovals || got.Removed[maxRemovals-1].Client != "shop" || got.Overridden || got.Dropped != nil {
		t.Errorf("got %d removals and the notes %v and %v, want %d with shop as the last, and no note", len(got.Removed), got.Overridden, got.Dropped, maxRemovals)
	}
}

func FuzzParseHistory(f *testing.F) {
	f.Add(frozen(f, HistoryFile))
	f.Fuzz(func(t *testing.T, text []byte) {
		encoded := parseHistory(text, nil).encode()
		if again := parseHistory(encoded, nil).encode(); !bytes.Equal(again, encoded) {
			// A removal without a key is written with an invalid one, and the file then counts as empty.
			if !bytes.Equal(again, History{}.encode()) {
				t.Fatalf("got %s, want %s", again, encoded)
			}
		}
	})
}
