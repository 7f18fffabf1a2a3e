package operator

import (
	"slices"
	"testing"

	"github.com/tae/tae/internal/node/admin"
)

func TestPlanDestruction(t *testing.T) {
	certain := []admin.StoreUse{{Epochs: []uint16{1}, Certain: true}}
	for name, c := range map[string]struct {
		uses              []admin.StoreUse
		silent            []string
		ignore            bool
		want              []uint16
		skipped, warnings int
	}{
		"unused":          {want: []uint16{1, 2}},
		"in use":          {uses: certain, want: []uint16{2}, skipped: 1},
		"overridden":      {uses: certain, ignore: true, want: []uint16{1, 2}, warnings: 1},
		"perhaps in use":  {uses: []admin.StoreUse{{Epochs: []uint16{1, 2}}}, want: []uint16{1, 2}, warnings: 1},
		"a silent member": {silent: []string{"n3"}, want: []uint16{1, 2}, warnings: 1},
	} {
		got := PlanDestruction(admin.KeysetExposure{Retired: []uint16{1, 2}, InUse: c.uses, Silent: c.silent}, c.ignore)
		if !slices.Equal(got.Epochs, c.want) || len(got.Skipped) != c.skipped || len(got.Warnings) != c.warnings {
			t.Errorf("%s: got %+v, want %+v", name, got, c)
		}
	}
}
