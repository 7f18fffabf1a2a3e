package backupdir

import (
	"crypto/ed25519"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol/keygen"
)

// A shipment is the frozen directory, in which a test rewrites the files of the keyset "default".
type shipment struct {
	*Copy
	t             *testing.T
	files         fstest.MapFS
	key           ed25519.PrivateKey
	list          *List
	first, second keygen.ID
}

func newShipment(t *testing.T) *shipment {
	files, keys := fixture(t)
	c, err := Open(files, keys, nil)
	must(t, err)
	k := c.Keysets[0]
	files[manifestFile] = &fstest.MapFile{Data: manifest{sequence: 1}.encode()}
	return &shipment{c, t, files, ed25519.NewKeyFromSeed(c.Node.Seed.Expose()), k.List, k.files[0], k.files[1]}
}

func (s *shipment) write(name string, plain secret.Bytes) {
	to, err := parseRecipients(config.Backup{Dir: "d", Recipients: s.Node.Recipients})
	must(s.t, err)
	content, err := to.encrypt(plain)
	must(s.t, err)
	s.files[name] = &fstest.MapFile{Data: content}
}

func (s *shipment) setList(epochs ...ListedEpoch) {
	s.list.Epochs = epochs
	s.write(listName(s.first.Keyset), s.list.encode(s.key, s.list.Written))
}

// beforeSignUp removes the list, and the node file's knowledge of it.
func (s *shipment) beforeSignUp() {
	delete(s.files, listName(s.first.Keyset))
	delete(s.Node.Lists, s.list.ID)
	s.write(nodeName(s.Node.Key), s.Node.encode(s.key, s.Node.Written))
}

func (s *shipment) open() *Copy {
	c, err := Open(s.files, s.keys, nil)
	must(s.t, err)
	return c
}

func TestTakeUnlisted(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*shipment)
		want   []EpochState // nil if nothing is taken
	}{
		"the next epoch": {func(*shipment) {}, []EpochState{Retired, Active}},
		"no manifest":    {func(s *shipment) { delete(s.files, manifestFile) }, nil},
		"the manifest names it": {func(s *shipment) {
			s.files[manifestFile].Data = manifest{1, []manifestEntry{{epochName(s.second), roleDeleted, noHash, 0}}}.encode()
		}, nil},
		"another signer": {func(s *shipment) {
			must(t, s.Epoch(s.second, func(e *Epoch, _ secret.Bytes) error {
				s.write(epochName(s.second), encodeEpoch(ed25519.NewKeyFromSeed(make([]byte, 32)), e.Written, e.Attempt.Marshal(), e.Index, nil))
				return nil
			}))
		}, nil},
		"two later files": {func(s *shipment) { s.files[s.list.ID+"-3-1.age"] = s.files[epochName(s.second)] }, nil},
		"a sign-up":       {func(s *shipment) { s.beforeSignUp(); delete(s.files, epochName(s.second)) }, []EpochState{Active}},
		"a skipped epoch": {func(s *shipment) { s.beforeSignUp(); delete(s.files, epochName(s.first)) }, nil},
		"a lost list":     {func(s *shipment) { delete(s.files, listName(s.first.Keyset)); delete(s.files, epochName(s.second)) }, nil},
	} {
		s := newShipment(t)
		s.setList(ListedEpoch{Epoch: 1, Attempt: 1, State: Active})
		c.change(s)
		backup := s.open()
		if backup.Verify()[0].Error == "" {
			t.Errorf("%s: it verifies", name)
		}
		var got []EpochState
		if slices.Contains(backup.TakeUnlisted(), "default") {
			for _, e := range backup.Keysets[0].List.Epochs {
				got = append(got, e.State)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
		installed(t, backup)
	}
}

// A member's file is valid by itself, and has the same name in the backups of all members.
func TestUnlistedEpochOfAnotherMember(t *testing.T) {
	s := newShipment(t)
	s.setList(ListedEpoch{Epoch: 1, Attempt: 1, State: Active})
	backup := s.open()
	backup.Node.Key[0] ^= 1 // the fixture has one member's files, so the node becomes the other one
	if names := backup.TakeUnlisted(); len(names) > 0 {
		t.Errorf("got %q", names)
	}
}
