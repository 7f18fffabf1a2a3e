package devcluster

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

const (
	// frozenKeyMap must never change: later releases have to read it.
	frozenKeyMap = "testdata/like-vault-v1.json"

	firstKeyset  = "key-00112233445566778899aabbccddeeff"
	secondKeyset = "key-0123456789abcdef0123456789abcdef"
)

func TestKeyMapVersion1(t *testing.T) {
	want := keyMap{}.withMount("transit").withKey("cards/eu", "holders", secondKeyset).withKey("cards/eu", "Numbers", firstKeyset)
	frozen, err := os.ReadFile(frozenKeyMap)
	must.Succeed(t, err)
	if got := want.encode(); string(got) != string(frozen) {
		t.Errorf("got the encoding\n%s", got)
	}

	page, err := os.ReadFile("../../../docs/spec/transit.md")
	must.Succeed(t, err)
	if !strings.Contains(string(page), string(frozen)) {
		t.Error("the specification has another vector")
	}

	edited := filepath.Join(t.TempDir(), keyMapFile)
	must.Succeed(t, os.WriteFile(edited, []byte("\ufeff"+strings.ReplaceAll(string(frozen), "\n", "\r\n")), 0o600))
	for _, file := range []string{frozenKeyMap, edited} {
		if got, err := loadKeyMap(file); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, %v", file, got, err)
		}
	}
}

func TestKeyMapRefusals(t *testing.T) {
	const start = `{"version":1,"mounts":`
	for text, want := range map[string]string{
		start + `{}}`:                    "",
		"":                               "end of JSON",
		start + `{}} {}`:                 "after top-level value",
		`{"mounts":{}}`:                  "version: got 0",
		`{"version":2,"engines":[]}`:     "version: got 2",
		start + `{},"keys":{}}`:          "unknown field",
		`{"version":1}`:                  "mounts: want an object",
		start + `{"a":null}}`:            `"a": want an object`,
		start + `{"sys":{}}}`:            "cannot mount",
		start + `{"a":{"b":"default"}}}`: "32 hexadecimal digits",

		start + `{"a":{"b/c":"` + firstKeyset + `"}}}`:                               "no name of a key",
		start + `{"a":{"k":"` + firstKeyset + `"},"b":{"k":"` + firstKeyset + `"}}}`: "another key has the keyset",
	} {
		_, err := parseKeyMap([]byte(text))
		checkError(t, text, err, want)
	}
}

func TestMountPaths(t *testing.T) {
	longest := strings.Repeat("a", maxMountPath)
	for path, valid := range map[string]bool{
		"transit": true, "team/A.b@c é": true, "system": true, longest: true,
		"": false, "a//b": false, "a/..": false, "a\n": false, "\xff": false, "sys": false, "auth/a": false, longest + "a": false,
	} {
		if err := checkMountPath(path); (err == nil) != valid {
			t.Errorf("%.20q: got %v", path, err)
		}
	}
}

func TestRoutesOfEngines(t *testing.T) {
	keys := keyMap{}.withMount("a").withMount("a/b").withMount("keys/keys")
	for path, want := range map[string]string{
		"a/encrypt/k":           "a|encrypt/NAME|k",
		"a/b/keys/k/rotate":     "a/b|keys/NAME/rotate|k",
		"a/datakey/wrapped/k":   "a|datakey/wrapped/NAME|k",
		"a/datakey/wrapped":     "a|datakey/wrapped|",
		"keys/keys/keys/keys":   "keys/keys|keys/NAME|keys",
		"a/keys/":               "a|keys/|",
		"a/keys/k/../../keys/j": "a|keys/NAME/../../keys/j|k",
		"ab/encrypt/k":          "||",
		"a":                     "||",
		"":                      "||",
	} {
		mount, rest, _ := keys.engineOf(path)
		route, name := splitRoute(rest)
		if got := mount + "|" + route + "|" + name; got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

func FuzzKeyMap(f *testing.F) {
	frozen, err := os.ReadFile(frozenKeyMap)
	must.Succeed(f, err)
	f.Add(frozen)
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := parseKeyMap(text)
		if err != nil {
			return
		}
		if again, err := parseKeyMap(m.encode()); err != nil || !reflect.DeepEqual(again, m) {
			t.Errorf("got %v, and then %v, %v", m, again, err)
		}
	})
}
