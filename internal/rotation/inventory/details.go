package inventory

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/sdk/armor"
	"github.com/tae/tae/internal/sdk/storemeta"
)

// noteEpoch records the epoch of an object that the check found left behind or unreadable, unless
// it may need others too: a volume has several keys, and malformed armor may contain anything.
func (s *share) noteEpoch(x rotation.Result) {
	if errors.Is(x.Err, storemeta.ErrVolume) || errors.Is(x.Err, armor.ErrArmor) {
		return
	}
	s.addEpoch(uint16(x.Epoch), 1)
}

func (s *share) addEpoch(epoch uint16, objects int) {
	if s.epochs == nil {
		s.epochs = map[uint16]int{}
	}
	s.epochs[epoch] += objects
}

// holdEpochsOfVersions counts the old versions of a bucket as objects that cannot be rotated, so that
// each holds only its own epoch. A bucket that is rotated regularly always has some.
func (v *visit) holdEpochsOfVersions() {
	for at, count := range v.report.OldVersions {
		s := v.shares[at.Keyset]
		if s == nil {
			continue
		}
		v.report.AtRisk -= count
		v.report.Failed += count
		v.report.Epochs[at] += count

		s.failed += count
		s.versions += count
		s.addEpoch(uint16(at.Epoch), count)
	}
}

// onlyVersions reports whether old versions are all that keeps a store with this outcome from being clean.
func (s *share) onlyVersions(o storereport.Store) bool {
	return s.versions > 0 && uint64(s.versions) == o.LeftBehind && o.NotExamined == 0
}

// explainVersions returns the outcome's error with the part that old versions have in it.
func (s *share) explainVersions(o Outcome) string {
	const remedy = "delete them, or wait until a lifecycle rule has"
	switch {
	case s.onlyVersions(o.Store):
		return fmt.Sprintf("%d old versions need the epochs %v; %s", s.versions, slices.Sorted(maps.Keys(s.epochs)), remedy)
	case s.versions > 0:
		return fmt.Sprintf("%s, of which %d are old versions; %s", o.Error, s.versions, remedy)
	}
	return o.Error
}

// addConcatenated counts as not examined what the rotation found behind other objects. The check
// does not read that far, and it may be of any keyset and epoch.
func (v *visit) addConcatenated() {
	if v.report != nil && v.tally.Concatenated > 0 {
		v.report.Add(rotation.Tally{AtRisk: v.tally.Concatenated})
	}
}

// details returns what nodes can use beyond the verdict of a store with this outcome.
func (v *visit) details(o storereport.Store, of *Summary) storereport.Details {
	d := v.narrowing(o, of)
	if found := v.foundEpochs(of); !slices.Equal(found, d.Epochs) {
		d.Found = found
	}
	return d
}

// foundEpochs returns the earlier epochs of a keyset in which the pass found anything.
func (v *visit) foundEpochs(of *Summary) []uint16 {
	var epochs []uint16
	if v.failure != nil { // the check may not have reached them
		epochs = slices.Collect(maps.Keys(v.shares[of.KeysetID].unrotated))
	}
	if v.report != nil {
		for found := range v.report.Epochs {
			if found.Keyset == of.KeysetID {
				epochs = append(epochs, uint16(found.Epoch))
			}
		}
	}
	epochs = slices.DeleteFunc(epochs, func(epoch uint16) bool { return epoch == 0 || int(epoch) >= of.Epoch })
	return slices.Compact(slices.Sorted(slices.Values(epochs)))
}

// narrowing returns what lets nodes narrow their objections to a store with this outcome.
func (v *visit) narrowing(o storereport.Store, of *Summary) (d storereport.Details) {
	d.Unopened = v.failure != nil && !v.opened
	if v.list != nil {
		d.Listed = v.list.Began().UnixMilli()
	}
	if v.failure != nil {
		return d
	}
	// A header list does not say which of its other items need several epochs, as a volume does.
	if v.list != nil && !v.shares[of.KeysetID].onlyVersions(o) {
		return d
	}
	var total uint64
	for _, s := range v.shares {
		total += uint64(s.data)
	}
	if v.place != "" && v.list == nil {
		d.Place, d.Total = v.place, total
	}
	empty := total == 0 && !v.store.MayBeEmpty // an index key that is left behind hides that verdict
	// Whatever else rotates the store may still apply a token for an epoch that has since been retired.
	mayAdvance := v.store.CheckOnly && !v.shares[of.KeysetID].onlyVersions(o)
	if o.Verdict == storereport.LeftBehind && o.NotExamined == 0 && v.report.OldVolumes == 0 && !empty && !mayAdvance {
		d.Epochs = v.shares[of.KeysetID].allEpochs(o.LeftBehind, of.Epoch)
	}
	return d
}

// allEpochs returns the epochs of the objects left behind, or nil unless that of each is known.
// An object that claims a later epoch than the active one may be damaged.
func (s *share) allEpochs(leftBehind uint64, active int) []uint16 {
	var known uint64
	for epoch, objects := range s.epochs {
		if epoch > 0 && int(epoch) <= active {
			known += uint64(objects)
		}
	}
	if known != leftBehind || len(s.epochs) > storereport.MaxEpochs {
		return nil
	}
	return slices.Sorted(maps.Keys(s.epochs))
}

// withholdEpochs keeps the stores that are not clean from permitting any erasure.
func (all Summaries) withholdEpochs() {
	for _, s := range all {
		for i := range s.Stores {
			s.Stores[i].Epochs = nil
			s.Stores[i].Expiries = nil
		}
	}
}

func (s *Summary) addWorkers(keys []string) {
	s.workers = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.workers, keys))))
}
