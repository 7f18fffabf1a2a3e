package backup

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

var update = flag.Bool("update", false, "write the test vectors instead of comparing them")

const backupVectors = "../../../testdata/tae1/backup.json"

func fixed(what string) [32]byte { return sha256.Sum256([]byte("tae test vector " + what)) }

func fixedKey(i int) ed25519.PrivateKey {
	seed := fixed(fmt.Sprintf("node %d", i))
	return ed25519.NewKeyFromSeed(seed[:])
}

// fixedAttempt is member 1's part in a complete key generation of three that is the same in
// every run.
func fixedAttempt(t testing.TB, name string, suite protocol.Suite) *keygen.Attempt {
	t.Helper()
	id := fixed("keyset " + name)
	terms := &protocol.Terms{Keyset: protocol.KeysetID(id[:16]), Name: name, Suite: suite, N: 3, T: 2, Modes: protocol.ModesOf(protocol.ModeSealed),
		Limits: protocol.Limits{MaxBatch: 128, ObjectsLog2: 36}, Version: 1, Epoch: 1, Attempt: 1}
	if suite == protocol.SuiteTAE3 {
		terms.Generation = 1
	}
	for i := 1; i <= 3; i++ {
		terms.Members = append(terms.Members, [32]byte(fixedKey(i).Public().(ed25519.PublicKey)))
	}
	proposal := keygen.Propose(terms, 1, fixedKey(1))
	var all []*keygen.Attempt
	for i := 1; i <= 3; i++ {
		seed := fixed(fmt.Sprintf("contribution seed %d of %s", i, name))
		a, err := keygen.Start(proposal, i, fixedKey(i), secret.New(seed[:]))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, a)
	}
	for range 12 {
		for i, a := range all {
			for j, b := range all {
				for _, s := range b.Statements() {
					if _, err := a.Add(s); err != nil {
						t.Fatal(err)
					}
				}
				if tr, ok := a.Transcript(); ok && i != j && a.NeedsReveal(j+1) {
					if r, err := b.Reveal(i+1, tr); err == nil {
						if err := a.AddReveal(j+1, r); err != nil {
							t.Fatal(err)
						}
					}
				}
			}
			if _, err := a.Step(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if all[0].Phase() != keygen.Complete {
		t.Fatalf("member 1 is %v", all[0].Phase())
	}
	return all[0]
}

func fixedBackup(t testing.TB, identity bool) *Backup {
	b := &Backup{Cluster: "prod", Node: "n1", Key: [32]byte(fixedKey(1).Public().(ed25519.PublicKey)), Made: time.Unix(1_800_000_000, 0).UTC()}
	if identity {
		b.seed = secret.New(fixedKey(1).Seed())
	}
	for i, name := range []string{"orders", "archive"} {
		b.entries = append(b.entries, backupEntry{fixedAttempt(t, name, protocol.SuiteTAE1), store.IndexEntry{Name: name, Since: 1_799_000_000 + int64(i), Closed: i == 1}})
	}
	b.keepNewest()
	return b
}

type backupVector struct {
	Passphrase string  `json:"passphrase"`
	Time       uint32  `json:"time"`
	MemoryKiB  uint32  `json:"memory_kib"`
	Threads    uint8   `json:"threads"`
	Salt       string  `json:"salt"`
	Nonce      string  `json:"nonce"`
	NodeSeed   string  `json:"node_seed"` // empty: without the identity
	Content    string  `json:"content"`
	File       string  `json:"file"`
	Epochs     []Epoch `json:"epochs"`
}

func makeBackupVector(t *testing.T, identity bool) backupVector {
	b := fixedBackup(t, identity)
	random := fixed("salt and nonce")
	more := fixed("more of the nonce")
	full := [16 + chacha20poly1305.NonceSizeX]byte(append(random[:], more[:]...))
	file, err := b.seal(passphraseOf("correct horse"), cheapCost, full)
	if err != nil {
		t.Fatal(err)
	}
	content, err := b.content()
	if err != nil {
		t.Fatal(err)
	}
	return backupVector{"correct horse", cheapCost.Time, cheapCost.MemoryKiB, cheapCost.Threads, hex.EncodeToString(full[:16]), hex.EncodeToString(full[16:]),
		hex.EncodeToString(b.seed.Expose()), hex.EncodeToString(content.Expose()), hex.EncodeToString(file), b.Epochs()}
}

func TestBackupVectors(t *testing.T) {
	file := struct {
		Format  int            `json:"format"`
		Suite   string         `json:"suite"`
		Vectors []backupVector `json:"vectors"`
	}{1, "tae1", []backupVector{makeBackupVector(t, true), makeBackupVector(t, false)}}
	got, err := json.MarshalIndent(file, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	got = append(got, '\n')
	if *update {
		if err := os.WriteFile(backupVectors, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(backupVectors); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the vectors differ (%v); a change of bytes is a new version", err)
	}
	for _, v := range file.Vectors {
		b, _ := hex.DecodeString(v.File)
		opened, err := Open(b, passphraseOf(v.Passphrase))
		if err != nil {
			t.Fatal(err)
		}
		if opened.HasIdentity() != (v.NodeSeed != "") || len(opened.Epochs()) != 2 {
			t.Errorf("%+v", opened.Epochs())
		}
	}
}

// A change of any byte of a backup is detected, and a wrong passphrase is distinguished
// from damage.
func TestBackupDamage(t *testing.T) {
	file, err := fixedBackup(t, true).Seal(passphraseOf("right"), cheapCost)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(file, passphraseOf("wrong")); !errors.Is(err, store.ErrPassphrase) {
		t.Errorf("wrong passphrase: %v", err)
	}
	for i := 0; i < len(file); i += 7 {
		bad := bytes.Clone(file)
		bad[i] ^= 1
		if _, err := Open(bad, passphraseOf("right")); !errors.Is(err, ErrBackup) {
			t.Fatalf("byte %d changed: %v", i, err)
		}
		if _, err := Open(file[:i], passphraseOf("right")); !errors.Is(err, ErrBackup) {
			t.Fatalf("cut at %d: %v", i, err)
		}
	}
	// If an attacker corrects the checksum, the cipher detects the change.
	bad := bytes.Clone(file)
	bad[100] ^= 1
	sum := sha256.Sum256(bad[:len(bad)-32])
	if _, err := Open(append(bad[:len(bad)-32], sum[:]...), passphraseOf("right")); !errors.Is(err, store.ErrPassphrase) {
		t.Errorf("checksum mended: %v", err)
	}
}

// Even somebody who knows the passphrase cannot put another key, certificate or phase
// into a backup.
func TestBackupContentIsVerified(t *testing.T) {
	testtier.Slow(t)
	content, err := fixedBackup(t, true).content()
	if err != nil {
		t.Fatal(err)
	}
	refused := 0
	for i := range content.Len() {
		bad := secret.Copy(content.Expose())
		bad.Expose()[i] ^= 1
		if _, err := readBackup(bad); err != nil {
			refused++
			continue
		}
		again, err := readBackup(bad)
		if err != nil {
			t.Fatal(err)
		}
		if c, _ := again.content(); !c.Equal(bad) {
			t.Fatalf("byte %d: read as something else", i)
		}
	}
	// What may be anything: the names of cluster and node (6 bytes), and, of the times and
	// flags, which only say how old an epoch is and whether it was closed, what stays in range.
	if free := content.Len() - refused; free > 6+5+2*(5+1) {
		t.Errorf("%d of %d bytes may be anything", free, content.Len())
	}
}

// A file that is missing or damaged makes a backup incomplete, which says so.
func TestIncompleteBackup(t *testing.T) {
	a := fixedAttempt(t, "orders", protocol.SuiteTAE1)
	s := sealerWith(t, a)
	id := keygen.IDOf(a.Terms())
	id.Epoch++
	if err := (store.Index{id: {Name: "orders"}}).Save(s); err != nil {
		t.Fatal(err)
	}
	if b, _, err := Collect(s, fixedKey(1), "prod", "n1", false, nil); !errors.Is(err, ErrIncomplete) || len(b.Epochs()) != 1 {
		t.Errorf("missing: %v", err)
	}
	if err := s.FS().WriteFileAtomic(store.FileOf(id), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if b, _, err := Collect(s, fixedKey(1), "prod", "n1", false, []string{"orders"}); !errors.Is(err, ErrIncomplete) || len(b.Epochs()) != 1 {
		t.Errorf("damaged: %v", err)
	}
}

// A backup holds the complete epochs of both suites and nothing else, and opens without the
// node's private key.
func TestBackupOfBothSuites(t *testing.T) {
	s := sealerWith(t, fixedAttempt(t, "orders", protocol.SuiteTAE1), fixedAttempt(t, "three", protocol.SuiteTAE3))
	b, notes, err := Collect(s, fixedKey(1), "prod", "n1", false, nil)
	if err != nil || len(notes) != 0 || len(b.Epochs()) != 2 {
		t.Fatalf("%+v %v %v", b, notes, err)
	}
	file, err := b.Seal(passphraseOf("right"), cheapCost)
	if err != nil {
		t.Fatal(err)
	}
	opened, err := Open(file, passphraseOf("right"))
	if err != nil || opened.HasIdentity() || len(opened.Epochs()) != 2 {
		t.Fatalf("%+v %v", opened, err)
	}
	if b, _, err := Collect(s, fixedKey(1), "prod", "n1", false, []string{"three"}); err != nil || len(b.Epochs()) != 1 || b.Epochs()[0].Suite != "tae3" {
		t.Errorf("%+v %v", b, err)
	}
	if _, _, err := Collect(s, fixedKey(1), "prod", "n1", false, []string{"nobody"}); !errors.Is(err, admin.ErrUnknownKeyset) {
		t.Error(err)
	}
	if seed := fixedKey(1).Seed(); bytes.Contains(file, seed[:8]) {
		t.Error("the file shows the node's key")
	}
}

func sealerWith(t *testing.T, attempts ...*keygen.Attempt) *store.Sealer {
	t.Helper()
	s, err := store.NewSealer(disk.NewSim(), passphraseOf("right"), cheapCost)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.FS().MkdirAll(store.KeysetDir, 0o700); err != nil {
		t.Fatal(err)
	}
	x := store.Index{}
	for _, a := range attempts {
		x[keygen.IDOf(a.Terms())] = store.IndexEntry{Name: a.Terms().Name}
		if err := store.SaveKeyset(s, a); err != nil {
			t.Fatal(err)
		}
	}
	if err := x.Save(s); err != nil {
		t.Fatal(err)
	}
	return s
}

func FuzzBackup(f *testing.F) {
	b := fixedBackup(f, true)
	content, err := b.content()
	if err != nil {
		f.Fatal(err)
	}
	file, err := b.Seal(passphraseOf("right"), cheapCost)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(content.Expose(), file)
	f.Fuzz(func(t *testing.T, content, file []byte) {
		if b, err := readBackup(secret.Copy(content)); err == nil {
			again, err := b.content()
			if err != nil || !bytes.Equal(again.Expose(), content) {
				t.Errorf("another encoding of the same: %v", err)
			}
		}
		if len(file) > backupHead && (file[9] != 0 || file[10] != 0 || file[11] != 0) {
			return // costs memory that a fuzzer has not
		}
		_, _ = Open(file, passphraseOf("right"))
	})
}

var cheapCost = store.SealCost{Time: 1, MemoryKiB: 8, Threads: 1}

func passphraseOf(s string) secret.Bytes { return secret.Copy([]byte(s)) }

// The count has 16 bits. A backup with more entries would be written, and could never be opened.
func TestBackupOfTooManyEpochsIsRefused(t *testing.T) {
	b := fixedBackup(t, false)
	b.entries = slices.Repeat(b.entries[:1], 1<<16)
	if _, err := b.content(); err == nil || !strings.Contains(err.Error(), "at most 65,535 epochs") {
		t.Errorf("got %v, want the limit", err)
	}
}
