package recall

import (
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/description"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
)

// Two epochs of a tae1 keyset in the vectors of package backupdir.
const (
	firstEpoch  = "4c0ddf0d5a5f3e30d1837a9a91000c90-1-1.age"
	secondEpoch = "4c0ddf0d5a5f3e30d1837a9a91000c90-2-1.age"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func plaintext(t *testing.T, name string) secret.Bytes {
	t.Helper()
	text, err := os.ReadFile("../backupdir/testdata/vectors.json")
	must(t, err)
	var vectors map[string]string
	must(t, json.Unmarshal(text, &vectors))
	plain, err := hex.DecodeString(vectors[name])
	must(t, err)
	return secret.New(plain)
}

func epochFile(t *testing.T, name string) *backupdir.Epoch {
	t.Helper()
	file, err := backupdir.ParseEpoch(plaintext(t, name))
	must(t, err)
	return file
}

// keyOf returns a key that cannot sign, which tae1 does not need.
func keyOf(public [32]byte) ed25519.PrivateKey { return slices.Concat(make([]byte, 32), public[:]) }

// A world is a node that has destroyed epoch 1, and serves epoch 2.
type world struct {
	set    *Set
	file   *backupdir.Epoch // of epoch 1
	active *protocol.Certificate
	ahead  time.Duration // of the node's date
	ended  int
}

func newWorld(t *testing.T, self func(active *protocol.Certificate) [32]byte) *world {
	w := &world{file: epochFile(t, firstEpoch), active: epochFile(t, secondEpoch).Attempt.Certificate()}
	key := [32]byte(w.file.Signer)
	if self != nil {
		key = self(w.active)
	}
	w.set = New(Config{
		Key: keyOf(key),
		NewServer: func(k map[protocol.KeysetID]*protocol.ServedKeyset) *protocol.Server {
			return protocol.NewServer(1, nil, k)
		},
		Wall:  func() time.Time { return time.Now().Add(w.ahead) },
		OnEnd: func(string, string, int) { w.ended++ },
	})
	return w
}

// base returns the node's keys, as a ceremony would have left them.
func (w *world) base() *protocol.Server {
	active := &protocol.Epoch{Certificate: w.active, State: protocol.EpochActive}
	k := &protocol.ServedKeyset{Active: active, Epochs: map[uint16]*protocol.Epoch{w.active.Epoch: active}}
	return protocol.NewServer(1, nil, map[protocol.KeysetID]*protocol.ServedKeyset{w.active.Keyset: k})
}

func (w *world) serves(client string) bool {
	_, server := w.set.Serve(w.base(), client, w.active.Keyset, 1)
	return server != nil
}

// other returns the index among the members of one that has not written the file.
func (w *world) other() int { return w.active.Position(w.file.Signer) % w.active.N }

func TestCheck(t *testing.T) {
	newcomer := func(*protocol.Certificate) [32]byte { return [32]byte{9} }
	replace := func(w *world) { w.active.Members[w.active.Position(w.file.Signer)-1] = w.set.self }
	for name, c := range map[string]struct {
		self        func(*protocol.Certificate) [32]byte
		change      func(*world)
		predecessor bool
		want        string // in the refusal
	}{
		"own file":            {change: func(*world) {}},
		"named predecessor":   {self: newcomer, change: replace, predecessor: true},
		"unnamed predecessor": {self: newcomer, change: replace, want: "--predecessor"},
		"no member":           {self: newcomer, change: func(*world) {}, predecessor: true, want: "does not serve"},
		"another keyset":      {change: func(w *world) { w.active.Keyset[0]++ }, want: "does not serve"},
		"live epoch":          {change: func(w *world) { w.active.Epoch = 1 }, want: "not destroyed here"},
		"later epoch":         {change: func(w *world) { w.active.Epoch = 0 }, want: "is later"},
		"another threshold":   {change: func(w *world) { w.active.T++ }, want: "is shared"},
		"another's share": {predecessor: true, want: "this node is member",
			change: func(w *world) { w.set.self = w.active.Members[w.other()] }},
		"a second share": {predecessor: true, want: "has held another share", change: func(w *world) {
			w.set.self = w.active.Members[w.other()]
			w.active.Members[w.other()] = [32]byte{9}
			replace(w)
		}},
	} {
		w := newWorld(t, c.self)
		c.change(w)
		var predecessor config.PublicKey
		if c.predecessor {
			predecessor = w.file.Signer
		}
		err := w.set.Check(w.file, predecessor, w.base())
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestRecallServesNamedClientsOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		base, keyset := w.base(), w.active.Keyset
		must(t, w.set.Add(w.file, []string{"reader"}, time.Hour))
		epoch, server := w.set.Serve(base, "reader", keyset, 1)
		if epoch == nil || epoch.Share == nil || epoch.State != protocol.EpochRetired {
			t.Fatalf("got %v, want a retired epoch with its share", epoch)
		}
		if k := server.Keyset(keyset); k.Epochs[1] != epoch || k.Active != base.Keyset(keyset).Active {
			t.Error("the server lacks the recalled epoch or the active one")
		}
		if base.Keyset(keyset).Epochs[1] != nil {
			t.Error("the recalled epoch is among the live ones")
		}
		if w.serves("other") || w.serves("") {
			t.Error("served to a client that the recall does not name")
		}
	})
}

func TestRecallEnds(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*world)
		ends  bool
	}{
		"not yet":       {func(*world) { time.Sleep(time.Hour - time.Second) }, false},
		"next epoch":    {func(w *world) { w.active.Epoch++ }, false},
		"time is over":  {func(*world) { time.Sleep(time.Hour) }, true},
		"date advanced": {func(w *world) { w.ahead = time.Hour }, true},
		"date set back": {func(w *world) { w.ahead = -time.Hour; time.Sleep(time.Hour) }, true},
		"reshared":      {func(w *world) { w.active.T++ }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, nil)
			must(t, w.set.Add(w.file, []string{"reader"}, time.Hour))
			c.event(w)
			synctest.Wait()
			served, wiped := w.serves("reader"), len(w.file.Attempt.Keys()) == 0
			if served == c.ends || wiped != c.ends || (w.ended == 1) != c.ends {
				t.Errorf("%s: got served %v, wiped %v and %d events, want an end: %v", name, served, wiped, w.ended, c.ends)
			}
		})
	}
}

func TestEachClientKeepsItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		must(t, w.set.Add(w.file, []string{"long"}, 2*time.Hour))
		must(t, w.set.Add(epochFile(t, firstEpoch), []string{"short"}, time.Hour))
		time.Sleep(time.Hour)
		if long, short := w.serves("long"), w.serves("short"); !long || short {
			t.Errorf("got long %v and short %v, want only long served", long, short)
		}
	})
}

// Clients would reject the old certificate beside one with other members.
func TestEpochIsDescribedAfterReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		must(t, w.set.Add(w.file, []string{"reader"}, time.Hour))
		for _, want := range []bool{false, true} {
			epoch, _ := w.set.Serve(w.base(), "reader", w.active.Keyset, 1)
			if got := description.Is(epoch.Certificate); got != want {
				t.Errorf("got a description: %v, want %v", got, want)
			}
			w.active.Members[w.other()] = [32]byte{9}
		}
	})
}
