package files

import (
	"context"

	"github.com/tae/tae/internal/rotation/place"
)

// Place implements place.Target.
func (t *target) Place(context.Context) []string {
	switch len(t.paths) {
	case 0:
		return place.OfPath(t.dir, t.excluded)
	case 1:
		return place.OfPath(t.paths[0], nil)
	}
	return nil
}
