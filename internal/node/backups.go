package node

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/node/recall"
	"github.com/tae/tae/protocol"
)

// A BackupConfig gives a node a backup directory.
type BackupConfig struct {
	Settings config.Node // all of them, since they are backed up too
	Location backupdir.Location
	Overlap  time.Duration // 0: backupdir.DefaultOverlap
}

// Backups is a node's backup directory and its recalls (docs/spec/backups.md). Safe for
// concurrent use.
type Backups struct {
	n       *Node
	writer  *backupdir.Writer // nil without a backup directory
	source  *backupSource
	recalls *recall.Set
	census  census

	separate *recall.Separate // nil unless the node is of a separate cluster
}

// newBackups must precede keysets.New, whose result its source then needs.
func newBackups(n *Node) (b *Backups, err error) {
	cfg := n.cfg
	b = &Backups{n: n}
	b.source = &backupSource{b: b}
	b.recalls = recall.New(recall.Config{Key: cfg.Key, Wall: cfg.Wall, OnEnd: n.auditor.recordEvent,
		NewServer: func(served map[protocol.KeysetID]*protocol.ServedKeyset) *protocol.Server {
			return protocol.NewServer(cfg.Self, n.decide, served).WithLedger(n.ledger.Spend)
		}})
	if b.separate, err = recall.OpenSeparate(cfg.Sealer, cfg.Key, cfg.Self, n.decide, n.ledger.Spend); err != nil || cfg.Backup == nil {
		return b, err
	}
	b.writer, err = backupdir.New(backupdir.Config{Name: n.roster.Name(cfg.Self), Key: cfg.Key, Sealer: cfg.Sealer, Settings: cfg.Backup.Settings.Backup,
		Location: cfg.Backup.Location, Overlap: cmp.Or(cfg.Backup.Overlap, backupdir.DefaultOverlap), Source: b.source,
		Wall: cfg.Wall, Logger: n.log, OnDelete: n.auditor.recordEvent})
	return b, err
}

// forKeysets returns nil, and no typed nil, without a backup directory.
func (b *Backups) forKeysets() keysets.Backups {
	if b.writer == nil {
		return nil
	}
	return b.writer
}

func (b *Backups) run(ctx context.Context) {
	if b.writer != nil {
		b.writer.Run(ctx)
	}
	<-ctx.Done()
	b.recalls.Cancel(func(protocol.KeysetID, uint16, *backupdir.Epoch) bool { return true })
}

// backupSource implements backupdir.Source.
type backupSource struct {
	*keysets.Manager
	b *Backups

	rules   *policy.Rules // that encoded is of; the Writer makes one call at a time
	encoded backupdir.Configuration
}

func (s *backupSource) Disabled(keyset protocol.KeysetID) bool { return s.b.n.keeper.Disabled(keyset) }

func (s *backupSource) Hold(keyset protocol.KeysetID, epoch uint16) string {
	return s.b.n.keeper.HoldOf(keyset, epoch)
}

func (s *backupSource) Recalled(keyset protocol.KeysetID, epoch uint16) bool {
	return s.b.recalls.Has(keyset, epoch)
}

// Configuration returns what is in force, which is known to be valid. The files may not be.
func (s *backupSource) Configuration() (backupdir.Configuration, error) {
	if rules := s.b.n.gate.Rules(); rules != s.rules {
		settings, err1 := yaml.Marshal(s.b.n.cfg.Backup.Settings)
		cluster, err2 := yaml.Marshal(rules.Cluster)
		rights, err3 := yaml.Marshal(rules.Policy)
		if err := cmp.Or(err1, err2, err3); err != nil {
			return backupdir.Configuration{}, err
		}
		s.rules, s.encoded = rules, backupdir.Configuration{Settings: string(settings), Cluster: string(cluster), Policy: string(rights)}
	}
	return s.encoded, nil
}

// Writer returns the keeper of the backup directory, or why there is none.
func (b *Backups) Writer() (*backupdir.Writer, error) {
	if b.writer == nil {
		return nil, &admin.Error{Kind: admin.ErrUsage, Text: "this node has no backup directory; set backup in node.yaml, and restart it"}
	}
	return b.writer, nil
}

func (b *Backups) files() []admin.BackupFile {
	if b.writer == nil {
		return nil
	}
	return b.writer.Files()
}

// Purge ends the recall of an archived epoch and deletes its files.
func (b *Backups) Purge(name string, epoch uint16) error {
	w, err := b.Writer()
	if err != nil {
		return err
	}
	var ids []protocol.KeysetID
	for _, f := range w.Files() {
		if id, _ := hex.DecodeString(f.ID); (f.Keyset == name || f.ID == name) && f.Epoch == epoch {
			ids = append(ids, protocol.KeysetID(id))
		}
	}
	if ids = slices.Compact(ids); len(ids) != 1 {
		return &admin.Error{Kind: admin.ErrUnknownKeyset, Text: fmt.Sprintf("the backup directory has epoch %d of %d keysets named %s; see `tae-node backup list`, and give a name or an ID", epoch, len(ids), name)}
	}
	b.recalls.Cancel(func(keyset protocol.KeysetID, e uint16, _ *backupdir.Epoch) bool {
		return keyset == ids[0] && e == epoch
	})
	return w.Purge(ids[0], epoch)
}

// annotate adds archives and recalls to a snapshot.
func (b *Backups) annotate(list []keysets.Status) []keysets.Status {
	if b.separate != nil {
		for _, t := range b.separate.Terms {
			list = append(list, keysets.Separate(b.n.roster, t))
		}
		return list
	}
	own, recalls, others := map[string][]admin.BackupFile{}, b.recalls.List(b.n.keysets.Server()), b.census.latest()
	for _, f := range b.recallable() {
		own[f.ID] = append(own[f.ID], f)
	}
	members := map[protocol.KeysetID][]string{} // the present ones
	for _, k := range list {
		if k.Newest {
			members[k.Keyset] = k.Members
		}
	}
	list = withRecalled(list, recalls)
	for i := range list {
		k := &list[i]
		if k.Newest || !k.HasKeys && !k.Erased() || k.Deleted {
			continue
		}
		k.Archive = b.countHolders(&k.KeysetInfo, own[k.ID], members[k.Keyset], others)
		for _, r := range recalls[k.Keyset] {
			if r.Epoch == k.Epoch {
				b.countRecalls(k.Keyset, &r)
				k.Recall = &r
			}
		}
	}
	return list
}

// withRecalled adds the recalled epochs that this node has never held, as at a newcomer.
func withRecalled(list []keysets.Status, recalls map[protocol.KeysetID][]admin.Recall) []keysets.Status {
	for keyset, epochs := range recalls {
		for _, r := range epochs {
			i := slices.IndexFunc(list, func(k keysets.Status) bool {
				return k.Keyset == keyset && k.Epoch >= r.Epoch && (k.HasKeys || k.Erased())
			})
			if i >= 0 && list[i].Epoch > r.Epoch {
				k := list[i]
				info := admin.KeysetInfo{Name: k.Name, ID: k.ID, Suite: k.Suite, N: k.N, T: k.T, Modes: k.Modes, Members: k.Members, Epoch: r.Epoch,
					State: keystate.Destroyed.String(), Kind: keystate.Destroyed}
				list = slices.Insert(list, i, keysets.Status{KeysetInfo: info, Keyset: keyset})
			}
		}
	}
	return list
}
