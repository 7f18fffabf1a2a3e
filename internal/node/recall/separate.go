package recall

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/tae/tae/internal/cluster/description"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// Either of these makes a directory that of a separate cluster's node. The files are sealed, and
// hold the plaintexts of epoch files.
const (
	SeparateFile = "recalled.tae" // the only epoch
	RehearsalDir = "recalled.d"   // any number of them; not a name that an operator would give a directory
)

// RehearsalFile returns the name of an epoch's file in a rehearsal.
func RehearsalFile(id keygen.ID) string {
	return fmt.Sprintf("%s/%v-%d", RehearsalDir, id.Keyset, id.Epoch)
}

// IsRehearsal reports whether a node directory was restored as a rehearsal.
func IsRehearsal(dir disk.FS) bool {
	_, err := dir.List(RehearsalDir)
	return !errors.Is(err, fs.ErrNotExist)
}

// A Separate is what a node of a separate cluster serves. It only decrypts: new objects would be
// lost with the cluster. It is immutable.
type Separate struct {
	Terms []*protocol.Terms // of all epochs, by keyset name and epoch

	all       *protocol.Server
	certified *protocol.Server // without the described epochs, which must not be shown as certificates
}

// OpenSeparate returns nil for a node that is not of a separate cluster.
func OpenSeparate(s *store.Sealer, key ed25519.PrivateKey, self int, gate protocol.Gate, ledger protocol.Ledger) (*Separate, error) {
	files, separate, err := separateFiles(s)
	if err != nil || !separate {
		return nil, err
	}
	slices.SortFunc(files, func(a, b *backupdir.Epoch) int {
		s, t := a.Attempt.Terms(), b.Attempt.Terms()
		return cmp.Or(cmp.Compare(s.Name, t.Name), cmp.Compare(s.Epoch, t.Epoch))
	})
	result := new(Separate)
	all := map[protocol.KeysetID]*protocol.ServedKeyset{}
	for _, file := range slices.Backward(files) {
		t := file.Attempt.Terms()
		if all[t.Keyset], err = withEpoch(all[t.Keyset], file, key); err != nil {
			return nil, fmt.Errorf("epoch %d of keyset %s: %w", t.Epoch, t.Name, err)
		}
		result.Terms = append(result.Terms, t)
	}
	slices.Reverse(result.Terms)
	certified := map[protocol.KeysetID]*protocol.ServedKeyset{}
	for id, k := range all {
		certified[id] = &protocol.ServedKeyset{Active: k.Active, Epochs: maps.Clone(k.Epochs)}
		maps.DeleteFunc(certified[id].Epochs, func(_ uint16, e *protocol.Epoch) bool { return description.Is(e.Certificate) })
	}
	decryptOnly := func(caller protocol.Caller, keyset string, op protocol.Op, items int) *protocol.Refusal {
		if op != protocol.OpDecrypt && op != protocol.OpOpen {
			return &protocol.Refusal{Code: protocol.CodeDenied, Text: "this cluster only decrypts epochs from a backup; encrypt in the live cluster"}
		}
		return gate(caller, keyset, op, items)
	}
	result.all = protocol.NewServer(self, decryptOnly, all).WithLedger(ledger)
	result.certified = protocol.NewServer(self, decryptOnly, certified).WithLedger(ledger)
	return result, nil
}

func separateFiles(s *store.Sealer) (files []*backupdir.Epoch, separate bool, err error) {
	names := []string{SeparateFile}
	rehearsal := IsRehearsal(s.FS())
	if rehearsal {
		if names, err = s.FS().List(RehearsalDir); err != nil {
			return nil, false, err
		}
		for i, name := range names {
			names[i] = RehearsalDir + "/" + name
		}
	}
	for _, name := range names {
		plain, err := s.Read(name)
		if errors.Is(err, fs.ErrNotExist) && !rehearsal {
			return nil, false, nil
		} else if err != nil {
			return nil, false, err
		}
		file, err := backupdir.ParseEpoch(plain)
		plain.Wipe()
		if err != nil {
			return nil, false, fmt.Errorf("%s: %w", name, err)
		}
		files = append(files, file)
	}
	return files, true, nil
}

// withEpoch adds an epoch to a keyset. k is nil for the latest epoch, which must come first.
func withEpoch(k *protocol.ServedKeyset, file *backupdir.Epoch, key ed25519.PrivateKey) (*protocol.ServedKeyset, error) {
	cert := file.Attempt.Certificate()
	if k != nil {
		cert = beside(cert, &k.Active.Certificate.Terms)
	}
	e, err := load(file, cert, key)
	if err != nil {
		return nil, err
	}
	if k == nil {
		k = &protocol.ServedKeyset{Active: e, Epochs: map[uint16]*protocol.Epoch{}}
		if file.Active != nil {
			k.Active = &protocol.Epoch{Certificate: file.Active, Encoded: file.Active.Append(nil)}
		}
	}
	k.Epochs[cert.Epoch] = e
	return k, nil
}

// Server returns the keys that answer a request.
func (s *Separate) Server(req []byte) *protocol.Server {
	if _, onObjects := protocol.GlanceAt(req); onObjects {
		return s.all
	}
	return s.certified
}

// Epoch returns a served epoch, or nil. Its certificate may be a description.
func (s *Separate) Epoch(keyset protocol.KeysetID, epoch uint16) *protocol.Epoch {
	if k := s.all.Keyset(keyset); k != nil {
		return k.Epochs[epoch]
	}
	return nil
}
