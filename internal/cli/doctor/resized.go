package doctor

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/base/shellwords"
	"github.com/tae/tae/internal/node/admin"
)

// No node recalls an epoch from before a resize. This file advises a separate cluster instead.

const (
	separateCluster = `follow "A separate cluster" in docs/recovery.md, with an --address for each member that takes part`
	encryptAnew     = seeRecalls + " for the rehearsal that decrypts those objects; encrypt them anew"
	restoreAlone    = "it is from before a resize, so " + separateCluster + ", but without --rehearsal, which leaves out purged epochs; encrypt those objects anew"
)

func resizedEpochs(own []admin.KeysetInfo) map[admin.EpochName]bool {
	resized := map[admin.EpochName]bool{}
	for _, k := range own {
		if k.Resized {
			resized[admin.EpochName{Keyset: k.Name, Epoch: k.Epoch}] = true
		}
	}
	return resized
}

func (s archiveScripts) isResized(keyset string, epoch uint16) bool {
	return s.resized[admin.EpochName{Keyset: keyset, Epoch: epoch}]
}

// rehearsals adds one rehearsal for each sharing whose needed archives cannot be recalled. It returns those epochs.
func (r *Report) rehearsals(s archiveScripts, own []admin.KeysetInfo) (covered map[admin.EpochName]bool) {
	covered = map[admin.EpochName]bool{}
	for _, a := range s.backup.Needed {
		if isCertain(a) && s.isResized(a.Keyset, a.Epoch) && !r.ending[a.Keyset] {
			covered[admin.EpochName{Keyset: a.Keyset, Epoch: a.Epoch}] = true
		}
	}

	sharings := map[string][]admin.KeysetInfo{}
	for _, k := range own {
		if k.Resized && covered[admin.EpochName{Keyset: k.Name, Epoch: k.Epoch}] {
			sharing := fmt.Sprint(k.T, k.Members)
			sharings[sharing] = append(sharings[sharing], k)
		}
	}

	for _, sharing := range slices.Sorted(maps.Keys(sharings)) {
		first := sharings[sharing][0]
		r.warn(recallsCheck, separateCluster+"; one rehearsal decrypts them all",
			"clients or stores need those of %s, which were shared %d of %d before a resize, and cannot be recalled",
			bulk.Keysets(admin.Names(sharings[sharing], admin.KeysetInfo.Erased)), first.T, first.N)
		fetch, from := s.fetchCurrent()
		r.script(s.separate(fetch, from, "--rehearsal", "--keyset", first.Name, "--epoch", fmt.Sprint(first.Epoch))...)
	}
	return covered
}

// separate restores this node's part of a separate cluster. which has the flags that select the epochs.
func (s archiveScripts) separate(fetch []string, from string, which ...string) []string {
	restore := []string{"tae-node", "backup", "restore", from, "--identity", s.node + "-backup.key", "--node-key", s.node + ".pub"}
	into := []string{"--dir", "drill", "--new-passphrase-file", "drill/passphrase", "--address", s.node + "=HOST:PORT"}
	return slices.Concat([]string{onOwnMachine}, fetch, []string{shellwords.Join(slices.Concat(restore, which, into)...)})
}
