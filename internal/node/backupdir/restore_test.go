package backupdir

import (
	"slices"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
)

func installed(t *testing.T, c *Copy) *store.Sealer {
	s, err := store.NewSealer(disk.NewSim(), secret.Copy([]byte("p")), store.SealCost{Time: 1, MemoryKiB: 8, Threads: 1})
	must(t, err)
	must(t, c.Install(s))
	return s
}

func TestKeptCode(t *testing.T) {
	s := newShipment(t)
	other, err := age.GenerateHybridIdentity()
	must(t, err)
	for name, c := range map[string]struct {
		keep       bool
		recipients []string
		want       bool
	}{
		"a transfer":       {true, s.Node.Recipients, true},
		"other recipients": {true, []string{other.Recipient().String()}, false},
		"a plain restore":  {false, s.Node.Recipients, false},
	} {
		s.KeepCode = c.keep
		w, err := New(Config{Key: s.key, Sealer: installed(t, s.Copy), Settings: config.Backup{Dir: "d", Recipients: c.recipients}, Wall: time.Now})
		must(t, err)
		if err := w.Confirm(s.CodeForRestore(s.Verify())); w.state.Confirmed != c.want {
			t.Errorf("%s: got %v, want it confirmed: %v", name, err, c.want)
		}
	}
}

func TestCodeForRestore(t *testing.T) {
	for _, listed := range []bool{true, false} {
		for _, opens := range []bool{true, false} {
			s := newShipment(t)
			want := state{Code: s.Node.Code}.fullCode()
			if !listed {
				s.setList(s.list.Epochs[1])
			}
			if !opens {
				s.files[epochName(s.first)].Data, want = nil, s.Node.Code
			}
			if c := s.open(); c.CodeForRestore(c.Verify()) != want {
				t.Errorf("got the wrong code for an archive that is listed: %v, and opens: %v", listed, opens)
			}
		}
	}
}

func TestRestoredNodeKnowsItsLists(t *testing.T) {
	s := newShipment(t)
	r, err := load[record](installed(t, s.Copy), recordName(s.first.Keyset))
	if want := sum(s.files[listName(s.first.Keyset)].Data); err != nil || r.ListSum != want {
		t.Errorf("got %q, %v, want %q", r.ListSum, err, want)
	}
}

// A node that is restored from before a destruction archives that epoch's file without writing it again.
func TestFullCodeCoversLiveFilesOfARestore(t *testing.T) {
	for full, want := range map[bool]admin.KeyState{true: admin.KeyConfirmed, false: admin.KeyEarlier} {
		s := newShipment(t)
		c := s.open()
		c.KeepCode = true
		w, err := New(Config{Key: s.key, Sealer: installed(t, c), Settings: config.Backup{Dir: "d", Recipients: c.Node.Recipients}, Wall: time.Now})
		must(t, err)
		code := c.Node.Code
		if full {
			code = c.CodeForRestore(c.Verify())
		}
		must(t, w.Confirm(code))

		files := w.Files()
		live := slices.IndexFunc(files, func(f admin.BackupFile) bool { return f.State == admin.FileLive })
		if live < 0 || files[live].Key != want {
			t.Errorf("full code %v: got %+v, want a live file with the key %v", full, files, want)
		}
	}
}
