package operator

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/retire"
)

// Schedules has a node's destructions, by epoch. It decides what an order for exposed epochs does to them.
type Schedules map[admin.Target]*admin.Destruction

// SchedulesOf reads a node's status.
func SchedulesOf(own []admin.KeysetInfo) Schedules {
	s := Schedules{}
	for _, k := range own {
		if k.Destruction != nil {
			s[admin.Target{Keyset: k.Name, Epoch: k.Epoch}] = k.Destruction
		}
	}
	return s
}

// Stopped returns those of a keyset's epochs that have no running wait.
func (s Schedules) Stopped(keyset string, epochs []uint16) []uint16 {
	return slices.DeleteFunc(slices.Clone(epochs), func(epoch uint16) bool { return s[admin.Target{Keyset: keyset, Epoch: epoch}].Runs() })
}

// ConfirmRestart lists the holds that new waits would end, and asks unless yes is set. It does not ask
// about the operator's own cancellations.
func (s Schedules) ConfirmRestart(t Terminal, targets []admin.Target, yes bool) error {
	var holds []bulk.Note
	for _, target := range targets {
		if d := s[target]; d != nil && d.State == admin.DestructionHeld && !retire.IsCancellation(d) {
			holds = append(holds, bulk.About(target.Keyset, fmt.Sprintf("epoch %d is %v", target.Epoch, d)))
		}
	}
	if len(holds) == 0 {
		return nil
	}
	fmt.Fprintln(t.Out, strings.Join(bulk.Prompt(holds, "`tae-node keyset list` shows each hold"), "\n"))
	return t.Confirm(Question{
		Prompt:     "A held epoch may still have objects, which then stop decrypting. End these holds? [y/N] ",
		Unattended: "a held epoch may still have objects, so nothing was changed; if a pass has since left none behind, pass --yes to end these holds",
		Declined:   "not confirmed; nothing was changed",
	}, yes)
}

// ConfirmShortening asks before running waits get a length that has already passed. Scripts rely on
// such an order, so it asks only on a terminal, and unless yes is set.
func (s Schedules) ConfirmShortening(t Terminal, targets []admin.Target, after time.Duration, now time.Time, yes bool) error {
	var keysets []string
	var longest time.Duration
	for _, target := range targets {
		d := s[target]
		if !d.Runs() {
			continue
		}
		length := time.Duration(d.WaitSeconds * float64(time.Second))
		if passed := length - d.Due.Sub(now); after < length && after <= passed {
			keysets, longest = append(keysets, target.Keyset), max(longest, passed)
		}
	}
	if len(keysets) == 0 || !t.Attended() {
		return nil
	}
	longest = (longest + time.Minute - 1).Truncate(time.Minute)
	return t.Confirm(Question{
		Prompt: fmt.Sprintf("A wait counts from its first start, so one of %s has already ended in %s. To leave %[1]s from now, give --after %[3]s.\n"+
			"Destroy these epochs at once? [y/N] ", units.FormatDuration(after), bulk.Keysets(slices.Compact(keysets)), units.FormatDuration(longest+after)),
		Declined: "not confirmed; nothing was changed",
	}, yes)
}
