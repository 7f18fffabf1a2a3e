package operator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/node/admin"
)

// An ExposedDestruction says which of the retired epochs that a former member had may be closed.
type ExposedDestruction struct {
	Epochs   []uint16
	Skipped  []error // one for each store that keeps others open
	Warnings []string
}

// PlanDestruction leaves open the epochs that a store is known to use, since closing them would stop
// its reads. With ignoreStores it only warns of those, as it does of less certain evidence: a reporter
// or a single member could otherwise keep a stolen share alive.
func PlanDestruction(k admin.KeysetExposure, ignoreStores bool) ExposedDestruction {
	plan := ExposedDestruction{Epochs: slices.Clone(k.Retired)}
	for _, use := range k.InUse {
		if !use.Certain || ignoreStores {
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("%s; reads of any that remain fail once the epoch is closed, so %s", use.Reason, use.Remedy()))
			continue
		}
		plan.Epochs = slices.DeleteFunc(plan.Epochs, func(epoch uint16) bool { return slices.Contains(use.Epochs, epoch) })
		plan.Skipped = append(plan.Skipped, fmt.Errorf("skipped %s: %s; %s; then repeat this command; --ignore-stores overrides this, and stops the reads of those objects",
			epochList(use.Epochs), use.Reason, use.Remedy()))
	}
	if len(k.Retired) > 0 && len(k.Silent) > 0 {
		plan.Warnings = append(plan.Warnings, "no report from "+strings.Join(k.Silent, ", ")+", which may remember other stores")
	}
	return plan
}

func epochList(epochs []uint16) string {
	var numbers []string
	for _, epoch := range epochs {
		numbers = append(numbers, fmt.Sprint(epoch))
	}
	if len(numbers) == 1 {
		return "epoch " + numbers[0]
	}
	return "epochs " + admin.Abridge(numbers, ", ")
}
