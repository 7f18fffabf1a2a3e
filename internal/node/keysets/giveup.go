package keysets

import (
	"context"
	"fmt"
	"slices"

	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A damaged file stops a deletion until a repair has brought it back, so that the node signs the destruction
// of every epoch. If too few members are left for a repair, an immediate deletion gives the file up.

// Irreparable returns the lost files of the keyset with this name whose epochs fewer than t other members show.
// It fails if this node's backup directory has one of them. It asks all nodes, but only if a file is lost.
func (m *Manager) Irreparable(ctx context.Context, name string) ([]keygen.ID, error) {
	lost := locked(&m.mu, func() []keygen.ID {
		return slices.DeleteFunc(m.table.lostFiles(name), func(id keygen.ID) bool { return m.table.nameOf(id) != name })
	})
	transport := m.transport.Load()
	if len(lost) == 0 || transport == nil {
		return nil, nil
	}

	shown, _ := m.fetcher.askCertificates(ctx, *transport, name, map[string]string{}) // it fails if no member shows any
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	lost = slices.DeleteFunc(lost, func(id keygen.ID) bool {
		return slices.ContainsFunc(shown, func(s shownCertificate) bool {
			return s.cert.Keyset == id.Keyset && s.cert.Epoch == id.Epoch && len(s.places) >= s.cert.T
		})
	})

	for _, id := range lost {
		if m.cfg.Backups != nil && m.cfg.Backups.Has(id) {
			return nil, fmt.Errorf("%w, or if too few members are left for that, restore the node from its backup directory, which has epoch %d, "+
				"as \"One node is lost\" in docs/recovery.md shows", lifecycle.ErrDamaged, id.Epoch)
		}
	}
	return lost, nil
}

// DeleteWithLost is Delete for a keyset whose only damaged files are these, which Irreparable has returned.
func (m *Manager) DeleteWithLost(name string, lost []keygen.ID) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	keyset := lost[0].Keyset
	if !m.table.damagedExactly(name, keyset, lost) {
		return lifecycle.ErrDamaged
	}
	actions, err := lifecycle.DeleteWithLost(m.table.view(keyset))
	if err != nil {
		return err
	}

	// The node may have no usable file that could keep the name taken, and show its backup that the keyset is deleted.
	names := m.table.tombstones.With(map[string]protocol.KeysetID{name: keyset})
	if err := names.Save(m.cfg.Sealer.Records()); err != nil {
		return err
	}
	m.table.tombstones = names

	if err := m.erase(actions...); err != nil {
		return err
	}
	m.recovery.cancel(name)
	m.settleKeyset(keyset)
	m.reportDeleted(keyset, name)
	return nil
}

// RecordedAsDeleted reports whether the record of deleted names has a keyset, as it has after DeleteWithLost.
func (m *Manager) RecordedAsDeleted(keyset protocol.KeysetID) bool {
	return m.Tombstones().NameOf(keyset) != ""
}

// damagedExactly reports whether these are all damaged files that may have the name, and only this keyset uses it.
func (tb *table) damagedExactly(name string, keyset protocol.KeysetID, files []keygen.ID) bool {
	for id := range tb.damaged {
		mayHaveName := tb.nameOf(id) == name || tb.nameOf(id) == ""
		if mayHaveName && (id.Keyset != keyset || !slices.Contains(files, id)) {
			return false
		}
	}
	for id, c := range tb.byName[name] {
		if id.Keyset != keyset && !c.state().FreesName() {
			return false
		}
	}
	return len(tb.damagedOf[keyset]) == len(files)
}
