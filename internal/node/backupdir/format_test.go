package backupdir

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"filippo.io/age"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol/keygen"
)

var update = flag.Bool("update", false, "write testdata/vectors.json")

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fixture returns the frozen directory of a development node: a tae1 keyset with an archived
// epoch, and a disabled tae3 keyset after a joint refresh. It must never be regenerated.
func fixture(t testing.TB) (fstest.MapFS, []age.Identity) {
	text, err := os.ReadFile("testdata/v1.key")
	must(t, err)
	keys, err := age.ParseIdentities(bytes.NewReader(text))
	must(t, err)
	files := fstest.MapFS{}
	entries, err := os.ReadDir("testdata/v1")
	must(t, err)
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join("testdata/v1", entry.Name()))
		must(t, err)
		files[entry.Name()] = &fstest.MapFile{Data: content}
	}
	return files, keys
}

func TestFrozenDirectory(t *testing.T) {
	files, keys := fixture(t)
	c, err := Open(files, keys, nil)
	must(t, err)
	var got []string
	for _, v := range c.Verify() {
		got = append(got, fmt.Sprint(v.Keyset, " ", v.Epoch, " ", v.State, v.Error))
	}
	if want := []string{"default 1 archived", "default 2 active", "verified 1 retired", "verified 2 active"}; !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	if l := c.Keysets[1].List; len(c.Disabled()) != 1 || l.Epochs[0].Hold == "" || len(c.Node.Lists) != 2 {
		t.Errorf("got list %+v and %d sequence numbers, want it disabled with a hold, and 2", l, len(c.Node.Lists))
	}
	s, err := store.NewSealer(disk.NewSim(), secret.Copy([]byte("p")), store.SealCost{Time: 1, MemoryKiB: 8, Threads: 1})
	must(t, err)
	must(t, c.Install(s))
	installed, err := store.LoadKeysets(s, ed25519.NewKeyFromSeed(c.Node.Seed.Expose()))
	must(t, err)
	got = nil
	for _, f := range installed {
		must(t, f.Err)
		got = append(got, fmt.Sprint(f.Attempt.Terms().Name, f.ID.Epoch, f.Attempt.Phase() == keygen.Complete, len(f.Attempt.DestroyedBy())))
	}
	if slices.Sort(got); !slices.Equal(got, []string{"default1 false 3", "default2 true 0", "verified1 true 0", "verified2 true 0"}) {
		t.Errorf("installed %q, want keys for the live epochs and three destroy statements for the archived one", got)
	}
}

// The vectors are the plaintexts of the frozen directory. Encoding what was parsed gives the same bytes.
func TestVectors(t *testing.T) {
	files, keys := fixture(t)
	c, err := Open(files, keys, nil)
	must(t, err)
	key, got := ed25519.NewKeyFromSeed(c.Node.Seed.Expose()), map[string]string{}
	got[nodeName(c.Node.Key)] = hex.EncodeToString(c.Node.encode(key, c.Node.Written).Expose())
	for _, k := range c.Keysets {
		got[listName(k.ID)] = hex.EncodeToString(k.List.encode(key, k.List.Written).Expose())
		for _, id := range k.files {
			must(t, c.Epoch(id, func(e *Epoch, plain secret.Bytes) error {
				s, err := verify(plain, kindEpoch)
				got[epochName(id)] = hex.EncodeToString(encodeEpoch(key, s.written, e.Attempt.Marshal(), e.Index, e.Active).Expose())
				return err
			}))
		}
	}
	if *update {
		text, _ := json.MarshalIndent(got, "", " ")
		must(t, os.WriteFile("testdata/vectors.json", append(text, '\n'), 0o644))
	}
	for name, want := range vectors(t) {
		plain, err := decrypt(files[name].Data, keys)
		if must(t, err); !bytes.Equal(plain.Expose(), want) || got[name] != hex.EncodeToString(want) {
			t.Errorf("%s differs from its vector", name)
		}
	}
}

func vectors(t testing.TB) map[string][]byte {
	text, err := os.ReadFile("testdata/vectors.json")
	must(t, err)
	var encoded map[string]string
	must(t, json.Unmarshal(text, &encoded))
	plain := map[string][]byte{}
	for name, digits := range encoded {
		plain[name], err = hex.DecodeString(digits)
		must(t, err)
	}
	if len(plain) != 9 {
		t.Fatalf("got %d vectors, want 9", len(plain))
	}
	return plain
}

// problems returns everything that a reader reports about a directory.
func problems(files fs.FS, keys []age.Identity) (text string) {
	c, err := Open(files, keys, nil)
	if err != nil {
		return err.Error()
	}
	for _, v := range c.Verify() {
		text += v.Error
	}
	return text
}

func TestEveryDamagedFileIsNamed(t *testing.T) {
	testtier.Slow(t)
	files, keys := fixture(t)
	to := recipients{keys: []age.Recipient{keys[0].(*age.HybridIdentity).Recipient()}}
	names, checked := slices.Sorted(maps.Keys(files)), 0
	for i, name := range names {
		without := maps.Clone(files)
		if delete(without, name); problems(without, keys) == "" {
			continue // an earlier generation
		}
		checked++
		content, plain := files[name].Data, vectors(t)[name]
		plain[len(plain)-70] ^= 1
		forged, err := to.encrypt(secret.New(plain))
		must(t, err)
		for damage, data := range map[string][]byte{"empty": nil, "truncated": content[:len(content)-1], "forged": forged, "another file": files[names[(i+1)%len(names)]].Data} {
			changed := maps.Clone(files)
			changed[name] = &fstest.MapFile{Data: data}
			if got := problems(changed, keys); !strings.Contains(got, name) {
				t.Errorf("%s, %s: got %q, want the file named", name, damage, got)
			}
		}
	}
	if checked != 7 {
		t.Errorf("the loss of %d files is noticed, want 7", checked)
	}
	other, err := age.GenerateHybridIdentity()
	must(t, err)
	if _, err := Open(files, []age.Identity{other}, nil); !errors.Is(err, ErrWrongKey) {
		t.Errorf("got %v, want ErrWrongKey", err)
	}
}

func TestKeyFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	recipient, err := GenerateKey(file)
	must(t, err)
	if _, err := GenerateKey(file); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want the key kept", err)
	}
	text, err := os.ReadFile(file)
	must(t, err)
	must(t, os.WriteFile(file, append([]byte("\ufeff"), bytes.ReplaceAll(text, []byte("\n"), []byte(" \r\n"))...), 0o600))
	keys, err := LoadKeys(file)
	must(t, err)
	key := keys[0].(*age.HybridIdentity)
	//lint:ignore SA1019 the test needs a key that is not post-quantum
	classic, err := age.GenerateX25519Identity()
	must(t, err)
	for r, want := range map[string]string{recipient: "", recipient[:1000]: "truncated", classic.Recipient().String(): "post-quantum", key.String(): "private key"} {
		err := CheckSettings(config.Backup{Dir: "d", Recipients: []string{r}})
		if got := fmt.Sprint(err); (want == "") != (err == nil) || !strings.Contains(got, want) || strings.Contains(got, r[:30]) {
			t.Errorf("%.12s: got %v, want %q without the value", r, err, want)
		}
	}
}

// The fuzzer's input is signed, since it could not otherwise get past the signature.
func FuzzBackupFile(f *testing.F) {
	var key ed25519.PrivateKey
	for _, plain := range vectors(f) {
		if kind(plain[5]) == kindNode {
			key = ed25519.NewKeyFromSeed(plain[headSize:][:ed25519.SeedSize])
		}
		f.Add(plain[headSize : len(plain)-ed25519.SignatureSize])
	}
	self := config.PublicKey(key[ed25519.SeedSize:])
	f.Fuzz(func(t *testing.T, body []byte) {
		_, _ = verify(secret.Copy(body), kindEpoch)
		_, _ = parseName(string(body))
		if n, err := parseNodeFile(sign(key, kindNode, time.Time{}, body)); err == nil && !bytes.Equal(n.Seed.Expose(), key.Seed()) {
			t.Error("a node file with another identity is accepted")
		}
		if l, err := parseList(sign(key, kindList, time.Time{}, body), self); err == nil && l.Name == "" {
			t.Error("a list without a name is accepted")
		}
		if e, err := ParseEpoch(sign(key, kindEpoch, time.Time{}, body)); err == nil && e.Attempt.Certificate().Verify(e.Attempt.Terms().Members) != nil {
			t.Error("an epoch without a valid certificate is accepted")
		}
	})
}
