package backupdir

import (
	"crypto/ed25519"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	"go.uber.org/zap"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
)

// countingSource has three keysets without keys, of which only the first changes. It is their Location too.
type countingSource struct {
	Source
	dir   disk.FS
	first fact
	keys  *protocol.ServedKeyset
	views int
}

func (s *countingSource) Open(bool) (disk.FS, func(), error)    { return s.dir, func() {}, nil }
func (s *countingSource) OwnDisk() bool                         { return false }
func (s *countingSource) Configuration() (Configuration, error) { return Configuration{}, nil }
func (s *countingSource) KeysetIDs() []protocol.KeysetID        { return []protocol.KeysetID{{0}, {1}, {2}} }
func (s *countingSource) Disabled(id protocol.KeysetID) bool    { return id[0] == 0 && s.first.disabled }

func (s *countingSource) Hold(protocol.KeysetID, uint16) string   { return "" }
func (s *countingSource) Needed(protocol.KeysetID, uint16) bool   { return false }
func (s *countingSource) Recalled(protocol.KeysetID, uint16) bool { return false }

func (s *countingSource) View(protocol.KeysetID) (lifecycle.View, bool) {
	s.views++
	return lifecycle.View{}, true
}

func (s *countingSource) Served(id protocol.KeysetID) *protocol.ServedKeyset {
	return [3]*protocol.ServedKeyset{s.keys}[id[0]]
}

func (s *countingSource) Wait(id protocol.KeysetID, _ uint16) store.Wait {
	return [3]store.Wait{s.first.wait}[id[0]]
}

func TestPassTakesOnlyChangedKeysets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, err := age.GenerateHybridIdentity()
		if err != nil {
			t.Fatal(err)
		}
		cost := store.DefaultSealCost
		cost.Time, cost.MemoryKiB = 1, 64
		sealer, err := store.NewSealer(disk.NewSim(), secret.Copy([]byte("a passphrase for this test")), cost)
		if err != nil {
			t.Fatal(err)
		}
		s := &countingSource{dir: disk.NewSim()}
		w, err := New(Config{Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), Sealer: sealer, Location: s, Source: s, Wall: time.Now, Logger: zap.NewNop(),
			Settings: config.Backup{Dir: "backups", Recipients: []string{key.Recipient().String()}}})
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			name   string
			change func()
			views  int
		}{
			{"start", func() {}, 3},
			{"idle", func() {}, 0},
			{"keys", func() { s.keys = new(protocol.ServedKeyset) }, 1},
			{"disabled", func() { s.first.disabled = true }, 1},
			{"deletion", func() { s.first.wait.After = time.Hour }, 1},
			{"listing", func() { time.Sleep(listEvery) }, 3},
			{"idle again", func() {}, 0},
			{"archive, not served", func() {
				w.records[protocol.KeysetID{1}] = record{Sequence: 1, Files: []file{{Epoch: 1, Attempt: 1, State: admin.FileArchived}}}
			}, 1},
			{"still not served", func() {}, 1},
			{"and again", func() {}, 1},
		} {
			s.views = 0
			step.change()
			if err := w.pass(t.Context(), false); err != nil || s.views != step.views {
				t.Errorf("%s: looked at %d keysets, want %d: %v", step.name, s.views, step.views, err)
			}
		}
	})
}
