package backup

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/lifecycle"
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
	byKeyset := map[protocol.KeysetID][]*lifecycle.Attempt{}
	stored := map[keygen.ID]*keygen.Attempt{}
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
		a := lifecycle.Describe(f.Attempt)
		byKeyset[a.Keyset], stored[a.ID] = append(byKeyset[a.Keyset], &a), f.Attempt
		if why := lifecycle.NotForBackup(&a); why != "" {
			notes = append(notes, fmt.Sprintf("keyset %s, epoch %d, attempt %d is not in the backup: %s", name, f.ID.Epoch, f.ID.Attempt, why))
		}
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
	for _, attempts := range byKeyset {
		keep, outdated := lifecycle.ForBackup(lifecycle.NewView(b.Key, nil, attempts, nil))
		for _, a := range keep {
			b.entries = append(b.entries, backupEntry{stored[a.ID], listed[a.ID]})
		}
		for _, a := range outdated {
			lost = append(lost, fmt.Sprintf("the share of keyset %s, epoch %d is not of the current generation (run `tae-node keyset repair %[1]s`, or destroy the epoch if the other members have)", a.Terms.Name, a.Epoch))
		}
	}
	b.keepNewest()
	if len(lost) > 0 {
		slices.Sort(lost)
		return b, notes, fmt.Errorf("%w: %s", ErrIncomplete, strings.Join(lost, "; "))
	}
	return b, notes, nil
}

// ErrIncomplete: the backup was made, but files of this directory are missing or damaged.
var ErrIncomplete = errors.New("the backup is missing keys that this node should hold; keep earlier backups that contain them")

// keepNewest sorts the entries by keyset and epoch, and keeps one of each, as the format requires.
func (b *Backup) keepNewest() {
	slices.SortFunc(b.entries, func(x, y backupEntry) int {
		a, c := x.id(), y.id()
		return cmp.Or(bytes.Compare(a.Keyset[:], c.Keyset[:]), cmp.Compare(a.Epoch, c.Epoch), cmp.Compare(c.Attempt, a.Attempt))
	})
	b.entries = slices.CompactFunc(b.entries, func(x, y backupEntry) bool { return x.id().Keyset == y.id().Keyset && x.id().Epoch == y.id().Epoch })
}
