package devcluster

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/base/vaultapi"
)

const (
	// keyMapFile is in the first node's directory, so that it goes when a script removes the nodes.
	keyMapFile    = "like-vault.json"
	keyMapVersion = 1

	maxKeyMap    = 16 << 20 // bytes
	maxMountPath = 1024     // bytes
)

// A keyMap has the keyset of each key, by the path of its engine and its name (docs/spec/transit.md).
// It is never modified: its methods return a copy.
type keyMap map[string]map[string]string

type storedKeyMap struct {
	Version int    `json:"version"`
	Mounts  keyMap `json:"mounts"`
}

// mappedKeyset matches the names of a keyMap's keysets. They are long and have a character that base64 lacks,
// so a response has one only where it names that keyset.
var mappedKeyset = lazyregexp.New(`^key-[0-9a-f]{32}$`)

// absentKeyset stands for every key that does not exist, so that the agent responds for those too.
const absentKeyset = "key-that-no-path-and-no-name-is-mapped-to"

// newKeysetName returns a name that no keyset has had, since the nodes never allow a deleted one again.
func newKeysetName() string {
	var random [16]byte
	rand.Read(random[:])
	return "key-" + hex.EncodeToString(random[:])
}

// reservedPaths are those below which Vault enables no engine.
var reservedPaths = []string{"audit", "auth", "cubbyhole", "identity", "sys"}

func checkMountPath(path string) error {
	segments := strings.Split(path, "/")
	if slices.Contains(reservedPaths, segments[0]) {
		return refusal(fmt.Sprintf("cannot mount %.100q; choose a path outside %s/", path+"/", segments[0]))
	}

	printable := utf8.ValidString(path) && !strings.ContainsFunc(path, func(r rune) bool { return !unicode.IsPrint(r) })
	clean := !slices.ContainsFunc(segments, func(s string) bool { return s == "" || s == "." || s == ".." })
	if len(path) > maxMountPath || !printable || !clean {
		return refusal(fmt.Sprintf("cannot mount %.100q; a path has up to %d bytes of printable text, and no empty part, . or ..", path+"/", maxMountPath))
	}
	return nil
}

// engineOf divides a path below /v1/ into that of the innermost engine, and the rest.
func (m keyMap) engineOf(path string) (mount, rest string, found bool) {
	for end := min(len(path)-1, maxMountPath); end > 0; end-- {
		if path[end] == '/' && m[path[:end]] != nil {
			return path[:end], path[end+1:], true
		}
	}
	return "", "", false
}

func (m keyMap) names(mount string) []string { return slices.Sorted(maps.Keys(m[mount])) }

func (m keyMap) withMount(mount string) keyMap {
	next := maps.Clone(m)
	next[mount] = map[string]string{}
	maps.Copy(next[mount], m[mount])
	return next
}

func (m keyMap) withoutMount(mount string) keyMap {
	next := maps.Clone(m)
	delete(next, mount)
	return next
}

func (m keyMap) withKey(mount, name, keyset string) keyMap {
	next := m.withMount(mount)
	next[mount][name] = keyset
	return next
}

func (m keyMap) withoutKey(mount, name string) keyMap {
	next := m.withMount(mount)
	delete(next[mount], name)
	return next
}

func (m keyMap) encode() []byte {
	text, _ := json.MarshalIndent(storedKeyMap{keyMapVersion, m}, "", "  ") // strings always encode
	return append(text, '\n')
}

func parseKeyMap(text []byte) (keyMap, error) {
	// A later version may have other fields.
	var head struct{ Version int }
	if err := json.Unmarshal(text, &head); err != nil {
		return nil, err
	}
	if head.Version != keyMapVersion {
		return nil, fmt.Errorf("version: got %d, but this tae-node reads only %d", head.Version, keyMapVersion)
	}

	var stored storedKeyMap
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&stored); err != nil {
		return nil, err
	}
	if err := stored.Mounts.check(); err != nil {
		return nil, fmt.Errorf("mounts: %w", err)
	}
	return stored.Mounts, nil
}

// check refuses a map by which the deletion of one key would take another key, or a keyset of the user's own.
func (m keyMap) check() error {
	if m == nil {
		return errors.New("want an object")
	}
	taken := map[string]bool{}
	for _, mount := range slices.Sorted(maps.Keys(m)) {
		if err := checkMountPath(mount); err != nil {
			return err
		}
		if m[mount] == nil {
			return fmt.Errorf("%q: want an object", mount)
		}

		for _, name := range m.names(mount) {
			keyset := m[mount][name]
			switch {
			case !vaultapi.IsKeyName(name):
				return fmt.Errorf("%q: %.100q is no name of a key", mount, name)
			case !mappedKeyset().MatchString(keyset):
				return fmt.Errorf("%q: %s: got the keyset %.100q, want key- and 32 hexadecimal digits", mount, name, keyset)
			case taken[keyset]:
				return fmt.Errorf("%q: %s: another key has the keyset %s too", mount, name, keyset)
			}
			taken[keyset] = true
		}
	}
	return nil
}

// loadKeyMap returns an error that matches fs.ErrNotExist if there is no file.
func loadKeyMap(file string) (keyMap, error) {
	text, err := textfile.ReadFile(file, maxKeyMap)
	if err != nil {
		return nil, err
	}
	m, err := parseKeyMap(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; restore the file, or use a new directory", file, err)
	}
	return m, nil
}

func (m keyMap) save(file string) error {
	text := m.encode()
	if len(text) > maxKeyMap {
		return refusal(fmt.Sprintf("the paths and names of all keys would take more than %d MiB; delete some keys", maxKeyMap>>20))
	}
	return atomicfile.WriteBytes(file, text, atomicfile.Options{})
}
