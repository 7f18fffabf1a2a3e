package doctor

import (
	"context"
	"strings"

	"github.com/tae/tae/internal/cli/diagnosis"
	"github.com/tae/tae/internal/node/admin"
)

var lossTexts = map[diagnosis.Loss]string{
	diagnosis.LosesWrites: "; encryptions fail",
	diagnosis.LosesReads:  "; decryptions and encryptions fail",
}

// askUsages learns whether the suspended keysets await deletion. It asks all members, so the console does without it.
func (r *Report) askUsages(ctx context.Context, dir string) {
	ctx, cancel := context.WithTimeout(ctx, obstaclesTimeout)
	defer cancel()
	var keysets []admin.Target
	for _, s := range r.suspended {
		keysets = append(keysets, admin.Target{Keyset: s.Keyset})
	}
	for name := range r.ending {
		keysets = append(keysets, admin.Target{Keyset: name})
	}
	r.usages = map[string]*admin.Usage{}
	admin.AskUsages(ctx, dir, keysets, func(t admin.Target, u *admin.Usage, err error) {
		if err == nil {
			r.usages[t.Keyset] = u
		}
	})
}

// suspensions reports the keysets that only other members have disabled. It advises following them only if they are t.
func (r *Report) suspensions() {
	r.partlyDeleted()
	for _, s := range r.suspended {
		if k := r.othersDeletions[s.Keyset]; k != nil {
			r.othersDeletion(k, s)
			continue
		}
		are, have := "are", "have"
		if len(s.By) == 1 {
			are, have = "is", "has"
		}
		if r.willFollow(s.Keyset) {
			r.keyset(s.Keyset).ok("%s %s deleting it, and this node will follow them", strings.Join(s.By, ", "), are)
			continue
		}
		onlyDisabled := diagnosis.OnlyDisabled(r.usages[s.Keyset])
		remedy := "ask their operators"
		if u := r.usages[s.Keyset]; u != nil && len(u.DeletionCancelledBy) > 0 && !onlyDisabled {
			remedy += "; its deletion is cancelled on " + strings.Join(u.DeletionCancelledBy, ", ") + ", so see `tae-node keyset usage " + s.Keyset + "` for the ways on"
		} else if s.MayBeDeletion(r.usages[s.Keyset]) {
			remedy += ", and repeat their `tae-node keyset disable` or `delete` here"
		}
		check := r.keyset(s.Keyset).fault("suspended by others", s.Loss).naming(s.By...)
		check.warn(remedy, "%s %s disabled or deleted it, but this node still serves it%s", strings.Join(s.By, ", "), have, lossTexts[s.Loss])
		if onlyDisabled {
			r.offer(admin.Remedy{Effect: admin.Undoes, Advice: "to use it again", Commands: r.site.on(s.By, "keyset", "enable", s.Keyset)})
		}
		if onlyDisabled && s.Withdrawn {
			r.offerHere(admin.Completes, "or, to disable it here too", "keyset", "disable", s.Keyset)
		}
	}
}
