package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/shellwords"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
)

// destroyedEpochs reports those that a client has asked for or a store needs.
func (r *Report) destroyedEpochs(dir string, _ *config.Cluster, status *admin.NodeStatus) {
	for _, k := range status.Keysets {
		r.erasedReads(dir, &k)
	}
	if status.Backup != nil {
		r.neededArchives(dir, status.Backup)
	}
}

// neededArchives reports the destroyed epochs that a store contains, and the purges that wait for one.
func (r *Report) neededArchives(dir string, backup *admin.BackupStatus) {
	type cause struct{ keyset, doubt string }
	var causes []cause
	delayed := map[cause][]string{} // epochs
	for _, a := range backup.Needed {
		c := cause{a.Keyset, a.Doubt}
		switch {
		case len(a.FoundIn) > 0:
			r.strandedObjects(dir, backup.Dir, a)
		case a.PurgeDelayed:
			if delayed[c] == nil {
				causes = append(causes, c)
			}
			delayed[c] = append(delayed[c], fmt.Sprint(a.Epoch))
		}
	}
	for _, c := range causes {
		r.warn("keyset "+c.keyset, "make a clean pass over that store; if it needs none of these epochs, `tae-node backup purge` deletes them now",
			"backup.keep has passed, but the purge of epoch %s is delayed: %s", strings.Join(delayed[c], ", "), c.doubt)
	}
}

// strandedObjects names the recall with which the reporters can rotate objects out of an archived epoch.
func (r *Report) strandedObjects(dir, backupDir string, a admin.NeededArchive) {
	text := fmt.Sprintf("epoch %d is destroyed, but %v", a.Epoch, a.Need)
	if a.PurgeDelayed {
		text += ", so its purge is delayed"
	}
	open := []string{"tae-node", "backup", "open", backupDir, "--identity", "BACKUP-KEY", "--keyset", a.Keyset, "--epoch", fmt.Sprint(a.Epoch)}
	recall := []string{"tae-node", "keyset", "recall"}
	var reporters []string
	for _, s := range a.FoundIn {
		if !slices.Contains(reporters, s.Reporter) {
			reporters = append(reporters, s.Reporter)
			recall = append(recall, "--client", s.Reporter)
		}
	}
	recall = append(recall, "--for", "7d", "--dir", dir)
	r.warn("keyset "+a.Keyset, "delete those objects, or recall the epoch on every member, each with its backup key; then make a pass", "%s", text)
	r.commands(shellwords.Join(open...) + " | " + shellwords.Join(recall...))
}
