package backup

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// Collect makes a backup of the complete epochs in a node directory, for the
// keysets with these names or for all. notes say what was left out, and why. The node may
// be running, since it never changes its files in place. If a file is missing or damaged, the
// error is ErrIncomplete, with a backup of the others.
func Collect(s *store.Sealer, key ed25519.PrivateKey, cluster, node string, identity bool, names []string) (b *Backup, notes []string, err error) {
	all, err := store.LoadKeysets(s, key)
	if err != nil {
		return nil, nil, err
	}
	listed, indexLost, err := store.RecoverIndex(s, all, time.Now())
	if err != nil {
		return nil, nil, err
	}
	b = &Backup{Cluster: cluster, Node: node, Key: [32]byte(key.Public().(ed25519.PublicKey)), Made: time.Now().UTC().Truncate(time.Second)}
	if identity {
		b.seed = secret.New(key.Seed())
	}
	found := map[string]bool{}
	var lost []string
	if indexLost {
		lost = append(lost, store.ErrIndexLost.Error())
	}
	for _, f := range all {
		name := listed[f.ID].Name
		if f.Attempt != nil {
			name = f.Attempt.Terms().Name
		}
		if found[name] = true; len(names) > 0 && !slices.Contains(names, name) {
			continue
		}
		if f.Err != nil {
			lost = append(lost, f.Err.Error())
			continue
		}
		if why := notForBackup(f); why != "" {
			notes = append(notes, fmt.Sprintf("keyset %s, epoch %d, attempt %d is not in the backup: %s", name, f.ID.Epoch, f.ID.Attempt, why))
			continue
		}
		b.entries = append(b.entries, backupEntry{f.Attempt, listed[f.ID]})
	}
	for id, entry := range listed {
		missing := !slices.ContainsFunc(all, func(f store.KeysetFile) bool { return f.ID == id })
		if found[entry.Name] = true; missing && (len(names) == 0 || slices.Contains(names, entry.Name)) {
			lost = append(lost, fmt.Sprintf("%s of keyset %s is missing", store.FileOf(id), entry.Name))
		}
	}
	for _, name := range names {
		if !found[name] {
			return nil, nil, fmt.Errorf("%w: %s", admin.ErrUnknownKeyset, name)
		}
	}
	b.keepNewest()
	for _, e := range b.entries {
		if t := e.attempt.Terms(); b.outdated(t) {
			lost = append(lost, fmt.Sprintf("the share of keyset %s, epoch %d is not of the current generation (run `tae-node keyset repair %[1]s`, or destroy the epoch if the other members have)", t.Name, t.Epoch))
		}
	}
	if len(lost) > 0 {
		slices.Sort(lost)
		return b, notes, fmt.Errorf("%w: %s", ErrIncomplete, strings.Join(lost, "; "))
	}
	return b, notes, nil
}

// ErrIncomplete: the backup was made, but files of this directory are missing or damaged.
var ErrIncomplete = errors.New("the backup is missing keys that this node should hold; keep earlier backups that contain them")

// notForBackup returns why a stored file cannot be part of a backup, or "".
func notForBackup(f store.KeysetFile) string {
	switch {
	case f.Attempt.Phase() == keygen.Complete && len(f.Attempt.DestroyedBy()) >= f.Attempt.Terms().T:
		return "its members have destroyed it"
	case f.Attempt.Phase() == keygen.Complete:
		return ""
	case f.Attempt.Phase() == keygen.Destroyed || f.Attempt.Phase() == keygen.Left:
		return "this node holds none of its keys: " + f.Attempt.Phase().String()
	}
	return "it is not complete: " + f.Attempt.Phase().String()
}

// uncommitted reports whether an entry is a retired epoch of a joint reshare that the node has
// not switched to. The backup then needs the generation before, which fits the active epoch.
func (b *Backup) uncommitted(e backupEntry) bool {
	cert := e.attempt.Certificate()
	epochs, replaces := cert.JointEpochs(), false
	for _, other := range b.entries {
		switch t := other.attempt.Terms(); {
		case epochs == nil || t.Keyset != cert.Keyset:
		case t.Version >= cert.Version && t.Epoch >= slices.Max(epochs) &&
			(t.Version > cert.Version || t.Epoch > slices.Max(epochs) || t.Attempt >= cert.Attempt): // rival attempts share a version
			return false
		case t.Epoch == cert.Epoch && cert.After(t):
			replaces = true
		}
	}
	return replaces
}

// outdated reports whether the shares of a TAE3 epoch are older than those of the active one.
func (b *Backup) outdated(t *protocol.Terms) bool {
	return slices.ContainsFunc(b.entries, func(e backupEntry) bool {
		c := e.attempt.Certificate()
		return t.Suite == protocol.SuiteTAE3 && c.Keyset == t.Keyset && !c.BornRetired() && c.Generation > t.Generation
	})
}

// keepNewest sorts the entries and keeps the newest generation of each epoch. A crash may
// have left the generation before it.
func (b *Backup) keepNewest() {
	b.entries = slices.DeleteFunc(slices.Clone(b.entries), b.uncommitted)
	slices.SortFunc(b.entries, func(x, y backupEntry) int {
		a, c := x.id(), y.id()
		switch {
		case a.Keyset != c.Keyset:
			return bytes.Compare(a.Keyset[:], c.Keyset[:])
		case a.Epoch != c.Epoch:
			return int(a.Epoch) - int(c.Epoch)
		}
		return int(c.Attempt) - int(a.Attempt)
	})
	b.entries = slices.CompactFunc(b.entries, func(x, y backupEntry) bool { return x.id().Keyset == y.id().Keyset && x.id().Epoch == y.id().Epoch })
}
